//! `ProfileStore`.

use super::applications::check_application;
use super::decode::ColumnReader;
use super::ledger::write_ledger;
use super::list::{ListQuery, page};
use super::statement::{insert, placeholders, select_chunks};
use super::{SqlStore, Tx};
use async_trait::async_trait;
use model::error::Result;
use model::rows::{CountKey, LedgerEntry};
use model::{AppId, Image, Name, Page, Profile, ProfileEdit, Profiles, TenantId, User};
use ports::ProfileStore;
use std::collections::BTreeSet;

const COLUMNS: [&str; 5] = ["app_id", "user", "name", "image", "metadata"];
const PROFILE_KEY: &str = "app_id = ? AND user = ?";
const PROFILES: ListQuery<'_, User, Profile> = ListQuery {
    keys: "user",
    columns: "user, name, image, metadata",
    key: |row| row.user(),
    row: profile,
};

#[async_trait]
impl ProfileStore for SqlStore {
    async fn edit_profile(
        &self,
        tenant: TenantId,
        user: &User,
        edit: &ProfileEdit,
    ) -> Result<Profile> {
        self.write(async |tx| edit_profile(tx, tenant, user, edit).await)
            .await
    }

    async fn profiles_of(&self, tenant: TenantId, users: &BTreeSet<User>) -> Result<Profiles> {
        self.read_profiles(tenant.app(), users).await
    }

    async fn profiles(
        &self,
        tenant: TenantId,
        after: Option<&User>,
        limit: u32,
    ) -> Result<Page<(User, Profile), User>> {
        let from = "FROM profiles WHERE app_id = ? AND user > ? ORDER BY user LIMIT ?";
        let values = (tenant, after.map_or("", User::as_str), i64::from(limit) + 1);
        let rows = self.list(&PROFILES, from, values).await?.into_iter();
        let rows = rows.map(|(user, profile)| (user.clone(), Some(user).zip(profile)));
        Ok(page(rows.collect(), limit))
    }
}

impl SqlStore {
    pub(super) async fn read_profiles(
        &self,
        app: AppId,
        users: &BTreeSet<User>,
    ) -> Result<Profiles> {
        let mut profiles = Profiles::new();
        for users in select_chunks(users.iter().collect::<Vec<_>>()) {
            let (among, limit) = (placeholders(users.len()), users.len());
            let from =
                format!("FROM profiles WHERE app_id = ? AND user IN ({among}) LIMIT {limit}");
            for (user, profile) in self.list(&PROFILES, &from, (app, users)).await? {
                profiles.extend(Some(user).zip(profile));
            }
        }
        Ok(profiles)
    }
}

fn profile(row: &mut ColumnReader<'_>) -> Result<Profile> {
    row.user()?;
    Ok(Profile {
        name: row.text(Name::from_stored)?,
        image: row.text(Image::from_stored)?,
        metadata: row.metadata()?,
    })
}

async fn edit_profile(
    tx: &mut Tx,
    tenant: TenantId,
    user: &User,
    edit: &ProfileEdit,
) -> Result<Profile> {
    let lock = tx.dialect().lock;
    check_application(tx, tenant).await?;
    let sql = format!(
        "SELECT {} FROM profiles WHERE {PROFILE_KEY}{lock}",
        PROFILES.columns
    );
    let row = tx.fetch_optional(sql, (tenant, user)).await?;
    let old = row.map_or(Ok(Profile::default()), |row| {
        profile(&mut ColumnReader::over(&row))
    })?;
    let new = old.clone().edited(edit);
    if new == old {
        return Ok(new);
    }
    if old != Profile::default() {
        tx.run(
            format!("DELETE FROM profiles WHERE {PROFILE_KEY}"),
            (tenant, user),
        )
        .await?;
    }
    if new != Profile::default() {
        let Profile {
            name,
            image,
            metadata,
        } = &new;
        tx.run(
            insert("profiles", &COLUMNS, 1),
            (tenant, user, name, image, metadata),
        )
        .await?;
    }
    let counted = CountKey::ChatsOf(tenant.app());
    write_ledger(
        tx,
        &[LedgerEntry::of_bytes(
            counted,
            old.text_bytes(user),
            new.text_bytes(user),
        )],
    )
    .await?;
    Ok(new)
}

/// Returns whether there was one.
pub(super) async fn remove(tx: &mut Tx, app: AppId, user: &User) -> Result<bool> {
    let sql = format!(
        "SELECT {} FROM profiles WHERE {PROFILE_KEY}{}",
        PROFILES.columns,
        tx.dialect().lock
    );
    let Some(row) = tx.fetch_optional(sql, (app, user)).await? else {
        return Ok(false);
    };
    let bytes = profile(&mut ColumnReader::over(&row))?.text_bytes(user);
    tx.run(
        format!("DELETE FROM profiles WHERE {PROFILE_KEY}"),
        (app, user),
    )
    .await?;
    write_ledger(
        tx,
        &[LedgerEntry::of_bytes(CountKey::ChatsOf(app), bytes, 0)],
    )
    .await?;
    Ok(true)
}
