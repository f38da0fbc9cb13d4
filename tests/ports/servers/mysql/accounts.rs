//! The accounts in docs/sql-accounts.md have the rights that their programs need, and no more.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::commands::application;
use super::database::Database;
use super::journal::everything_comes_back_also_behind_newer_entries;
use crate::conformance::{self, Store};
use adapters::sql::{MysqlSettings, SqlStore, migrate, open_mysql};
use model::error::{Error, Result};
use model::rows::{Activity, ExistingRows, Keys, Plan};
use model::{AppId, Millis, Number, Scope};
use ports::{Applications, BlockRequest, Sequences, Upkeep, Writer};
use std::fmt::Debug;
use std::sync::Arc;

const PAGE: &str = include_str!("../../../../docs/sql-accounts.md");

/// The accounts that `PAGE` creates, for one database and with names that only this test uses.
struct Accounts<'d> {
    database: &'d Database,
    suffix: String,
}

impl<'d> Accounts<'d> {
    async fn of(database: &'d Database) -> Self {
        let accounts = Self {
            database,
            suffix: format!("{:08x}", rand::random::<u32>()),
        };
        let blocks = PAGE.split("```sql\n").skip(1);
        let mut statements = 0;
        for block in blocks {
            let (sql, _) = block.split_once("```").unwrap();
            statements += sql.matches(';').count();
            database.execute(accounts.renamed(sql)).await;
        }
        assert!(
            statements > 20,
            "the page contains only {statements} statements"
        );
        accounts
    }

    fn renamed(&self, sql: &str) -> String {
        sql.replace(" ON chat.", &format!(" ON {}.", self.database.name()))
            .replace("'chat_", &format!("'t{}_", self.suffix))
            .replace("PASSWORD", &self.suffix)
    }

    fn settings(&self, account: &str) -> MysqlSettings {
        let user = format!("t{}_{account}", self.suffix);
        self.database.settings_of(&user, &self.suffix)
    }

    fn store(&self, account: &str) -> SqlStore {
        open_mysql(&self.settings(account)).unwrap()
    }
}

impl Drop for Accounts<'_> {
    fn drop(&mut self) {
        let users = ["api", "worker", "reconcile", "migrate", "system"];
        let drops: Vec<String> = users
            .iter()
            .map(|user| format!("DROP USER IF EXISTS 't{}_{user}'@'%'", self.suffix))
            .collect();
        self.database.execute_in_drop(drops.join("; "));
    }
}

macro_rules! each {
    ($store:ident: $($port:ident::$promise:ident),* $(,)?) => {
        $(conformance::$port::$promise($store.clone()).await;)*
    };
}

async fn each_account_is_sufficient_for_its_program(server: &str) {
    let Some(database) = Database::with_own_tables(server).await else {
        return;
    };
    let database = Arc::new(database);
    let accounts = Accounts::of(&database).await;
    migrate(&accounts.settings("migrate")).await.unwrap();
    check_privileges([
        accounts.store("api"),
        accounts.store("worker"),
        accounts.store("reconcile"),
    ])
    .await;
    let (api, worker) = (accounts.store("api"), accounts.store("worker"));
    everything_comes_back_also_behind_newer_entries(database.clone(), api, worker).await;
}

async fn the_account_of_a_system_is_sufficient_for_all_its_programs(server: &str) {
    let Some(database) = Database::with_own_tables(server).await else {
        return;
    };
    let accounts = Accounts::of(&database).await;
    migrate(&accounts.settings("migrate")).await.unwrap();
    check_privileges(std::array::from_fn(|_| accounts.store("system"))).await;
}

/// Runs conformance tests on a store whose ports were opened by the API, the workers and
/// `chat-worker reconcile`.
async fn check_privileges(stores: [SqlStore; 3]) {
    let [api, worker, reconcile] = stores.map(Arc::new);
    let store = Store {
        all: api.clone(),
        reconcile: reconcile.clone(),
        applications: api.clone(),
        records: api.clone(),
        members: api.clone(),
        reactions: api.clone(),
        inboxes: api.clone(),
        profiles: api.clone(),
        reader: api.clone(),
        global_reader: worker.clone(),
        writer: worker.clone(),
        change_log: api.clone(),
        sequences: api.clone(),
        upkeep: reconcile.clone(),
        webhooks: api.clone(),
    };
    each!(store:
        retention::expired_messages_are_removed_with_their_dependent_rows,
        retention::retention_stops_before_a_number_that_may_still_be_stored,
        retention::a_chat_is_due_only_when_its_own_retention_or_else_that_of_its_application_ends,
        files::a_file_is_bound_to_one_message_of_its_uploader_and_chat,
        files::files_are_removed_with_their_message_chat_or_application,
        files::a_file_without_a_stored_message_is_removed_whatever_its_state,
        erasures::an_erasure_removes_what_was_accepted_before_it_whenever_that_arrives,
        applications::a_new_application_is_found_by_its_token,
        applications::an_idempotency_key_creates_one_application,
        applications::a_renamed_application_shows_its_new_name,
        applications::a_deleted_application_cannot_be_found_or_changed,
        applications::a_revoked_key_stays_listed_and_does_not_count_towards_the_limit,
        members::a_user_joins_and_leaves_a_chat_once_and_both_are_logged,
        applications::only_the_keys_that_ended_last_are_kept,
        members::a_read_position_never_falls_and_ends_at_a_stored_message,
        members::a_profile_is_edited_field_by_field_and_counts_until_it_is_empty,
        members::an_edit_of_a_member_changes_only_its_fields_and_no_position_falls,
        members::the_members_of_a_deleted_chat_leave_after_the_log_and_with_their_bytes,
        keyed_chats::a_key_is_bound_to_one_number_until_its_chat_is_deleted,
        keyed_chats::first_members_are_added_only_together_with_their_chat,
        reactions::reactions_leave_with_their_message_and_their_chat,
        reactions::a_removed_reaction_is_forgotten_when_it_is_old,
        reactions::the_live_replies_to_a_message_are_listed_and_counted,
        reader::a_tenant_cannot_read_the_rows_of_another,
        reader::paging_forward_shows_each_live_message_once,
        reader::index_writes_contain_the_current_state,
        writer::an_edit_or_delete_before_its_create_applies_once_the_create_arrives,
        writer::a_second_number_for_a_uid_becomes_an_alias_and_its_stub_is_applied,
        writer::concurrent_writers_of_the_same_commands_store_each_once,
        writer::the_condition_of_an_edit_is_checked_once_and_its_result_can_be_read,
        changes::a_reader_that_follows_the_log_misses_no_change,
        changes::old_changes_are_removed_and_the_newest_of_an_application_stays,
        sequences::a_block_that_does_not_continue_the_callers_last_one_records_a_jump,
        sequences::unused_numbers_are_given_back_only_while_their_block_is_the_last,
        sequences::the_first_number_bound_to_a_chat_key_stays,
        upkeep::counts_are_right_before_and_after_a_fold,
        upkeep::a_count_can_fall_to_zero_and_rise_again,
        upkeep::an_audit_finds_a_wrong_count_and_a_repair_corrects_it,
        upkeep::a_purge_includes_every_chat_of_a_deleted_application,
        upkeep::a_removed_application_leaves_only_its_tombstone,
        gaps::a_row_that_is_stored_late_is_removed_from_its_gap,
        gaps::a_retried_create_whose_number_became_a_gap_gets_a_new_one,
        gaps::the_stub_of_a_message_in_an_old_gap_is_removed_and_that_of_a_chat_stays,
        gaps::missing_numbers_up_to_a_jump_are_a_lost_block,
        webhooks::a_tenant_cannot_change_the_webhooks_of_another,
    );
    for store in [api, worker, reconcile] {
        store.schema_ready().await.unwrap();
        store.close().await;
    }
}

fn assert_refused<T: Debug>(what: &str, result: Result<T>) {
    let Err(error @ Error::Unavailable { .. }) = result else {
        panic!("{what} was not refused: {result:?}");
    };
    let text = error.to_string();
    for part in ["mysql://127.0.0.1:", "check the privileges of the account"] {
        assert!(text.contains(part), "{what}: {text}");
    }
}

async fn an_account_has_no_other_privileges(server: &str) {
    let Some(database) = Database::with_own_tables(server).await else {
        return;
    };
    let accounts = Accounts::of(&database).await;
    let app = AppId::from_random(rand::random());
    let no_keys = Keys::default();
    let activity = Activity {
        last_number: 1,
        active_at: Millis::new(0),
    };
    let plan = move |_: &ExistingRows| Plan {
        activity: [(app.chat(Number::new(1).unwrap()), activity)].into(),
        ..Plan::default()
    };
    let api = accounts.store("api");
    database
        .execute(
            "INSERT INTO count_ledger (id, kind, app_id, chat_number, n, bytes) VALUES (1, 0, 1, 0, 1, 0)",
        )
        .await;
    assert_refused("writing as the API", api.apply(&no_keys, &plan).await);
    assert_refused("folding as the API", api.fold(1).await);
    let reconcile = accounts.store("reconcile");
    let request = BlockRequest {
        scope: Scope::Chats(app),
        size: 1,
        expected_lo: None,
        at_least: 0,
    };
    assert_refused(
        "creating",
        reconcile.create_application(application()).await,
    );
    assert_refused("reserving", reconcile.reserve(&[request]).await);
    assert_refused(
        "folding as a worker",
        accounts.store("worker").fold(1).await,
    );
    for account in ["api", "worker", "reconcile", "system"] {
        // After this, `migrate` executes every statement of the migrations again.
        database
            .execute("UPDATE _sqlx_migrations SET success = FALSE")
            .await;
        assert_refused(account, migrate(&accounts.settings(account)).await);
    }
}

super::on_both!(
    each_account_is_sufficient_for_its_program,
    the_account_of_a_system_is_sufficient_for_all_its_programs,
    an_account_has_no_other_privileges,
);
