//! The shell command that prints the admin key in the data directory. The image has no shell, so
//! there the command is one for the host.

use std::path::Path;

/// Where the image has this program.
const IN_IMAGE: &str = "/usr/local/bin/chat-standalone";
/// Container engines, and the file that each creates in its containers.
const ENGINES: [(&str, &str); 2] = [("podman", "/run/.containerenv"), ("docker", "/.dockerenv")];

pub(crate) fn for_this_process(data_dir: &Path) -> String {
    let program = std::env::current_exe().unwrap_or_else(|_| "chat-standalone".into());
    let engine = ENGINES.iter().find(|(_, file)| Path::new(file).exists());
    let host_name = std::fs::read_to_string("/etc/hostname").unwrap_or_default();
    let container = engine.map(|(engine, _)| (*engine, host_name.trim()));
    command(&program, data_dir, container)
}

/// `container` is the engine and the host name.
fn command(program: &Path, data_dir: &Path, container: Option<(&str, &str)>) -> String {
    let start = match container {
        Some((engine, host_name)) if program == Path::new(IN_IMAGE) => {
            // Unless an option sets the host name, it is the id of the container.
            let is_id = host_name.len() == 12 && host_name.chars().all(|c| c.is_ascii_hexdigit());
            let id = if is_id { host_name } else { "CONTAINER" };
            format!("{engine} exec {id} chat-standalone")
        }
        _ => quoted(program),
    };
    format!("{start} admin-key --data-dir {}", quoted(data_dir))
}

fn quoted(path: &Path) -> String {
    format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_in_the_image_the_command_is_one_for_the_host() {
        let id = "3f2a1b4c5d6e";
        for (program, container, start) in [
            (
                IN_IMAGE,
                Some(("docker", id)),
                "docker exec 3f2a1b4c5d6e chat-standalone",
            ),
            (
                IN_IMAGE,
                Some(("podman", "chat")),
                "podman exec CONTAINER chat-standalone",
            ),
            (IN_IMAGE, None, "'/usr/local/bin/chat-standalone'"),
            (
                "/src/chat-standalone",
                Some(("docker", id)),
                "'/src/chat-standalone'",
            ),
        ] {
            assert_eq!(
                command(Path::new(program), Path::new("/data"), container),
                format!("{start} admin-key --data-dir '/data'")
            );
        }
    }
}
