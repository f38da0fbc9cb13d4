//! Reads processor time and memory of processes and of the machine from Linux.

use anyhow::{Context, Result, ensure};
use std::fs::read_to_string;
use std::path::Path;
use std::process::Command;

/// `/proc` counts time in ticks, 100 a second on every Linux (`USER_HZ`).
const TICKS_A_SECOND: f64 = 100.0;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Memory {
    pub(crate) resident_mb: f64,
    /// The highest `resident_mb` so far.
    pub(crate) peak_mb: f64,
    /// Without file-backed pages, which the kernel can drop at any time.
    pub(crate) anonymous_mb: f64,
}

pub(crate) fn memory(process: u32) -> Result<Memory> {
    let status = read_to_string(format!("/proc/{process}/status"))?;
    let megabytes = |field: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(field));
        let kib = line.and_then(|line| line.split_whitespace().next());
        let kib: f64 = kib.with_context(|| format!("no {field}"))?.parse()?;
        anyhow::Ok(kib / 1_024.0)
    };
    Ok(Memory {
        resident_mb: megabytes("VmRSS:")?,
        peak_mb: megabytes("VmHWM:")?,
        anonymous_mb: megabytes("RssAnon:")?,
    })
}

/// Seconds of processor time a process has used.
pub(crate) fn cpu_seconds(process: u32) -> Result<f64> {
    let [user, system, ..] = times(&format!("/proc/{process}/stat"))?;
    Ok(user + system)
}

/// Seconds of processor time this process and its ended children have used.
fn own_cpu_seconds() -> Result<f64> {
    Ok(times("/proc/self/stat")?.iter().sum())
}

/// User and system time, own and of children that were waited for (fields 14 to 17 of proc(5)).
fn times(file: &str) -> Result<[f64; 4]> {
    let stat = read_to_string(file)?;
    // The second field is the program's name, which may have spaces and ends with the last
    // parenthesis.
    let (_, fields) = stat.rsplit_once(')').context("no program name")?;
    let mut ticks = fields.split_whitespace().skip(11);
    let mut next = || {
        let ticks: f64 = ticks.next().context("too few fields")?.parse()?;
        anyhow::Ok(ticks / TICKS_A_SECOND)
    };
    Ok([next()?, next()?, next()?, next()?])
}

/// Seconds that all processors together were busy since the machine started.
fn machine_cpu_seconds() -> Result<f64> {
    let stat = read_to_string("/proc/stat")?;
    let fields = stat.lines().next().context("no processors")?;
    let ticks: Vec<f64> = fields
        .split_whitespace()
        .skip(1)
        .map(str::parse)
        .collect::<Result<_, _>>()?;
    // user nice system idle iowait irq softirq steal
    let busy: f64 = [0, 1, 2, 5, 6, 7]
        .iter()
        .filter_map(|field| ticks.get(*field))
        .sum();
    Ok(busy / TICKS_A_SECOND)
}

/// Measures how much processor time other programs use during a benchmark.
pub(crate) struct OtherPrograms {
    machine: f64,
    own: f64,
    start: std::time::Instant,
}

impl OtherPrograms {
    pub(crate) fn start() -> Result<Self> {
        Ok(Self {
            machine: machine_cpu_seconds()?,
            own: own_cpu_seconds()?,
            start: std::time::Instant::now(),
        })
    }

    /// The share of all processors that other programs have used since `start`, from 0 to 1. Child
    /// processes must have ended, or they count as other programs.
    pub(crate) fn cpu_share(&self) -> Result<f64> {
        let machine = machine_cpu_seconds()? - self.machine;
        let own = own_cpu_seconds()? - self.own;
        let available = self.start.elapsed().as_secs_f64() * processors() as f64;
        Ok(((machine - own) / available).max(0.0))
    }
}

/// Lets this process, and those that it starts from now on, open enough files for 10,000
/// connections.
pub(crate) fn raise_file_limit() -> Result<()> {
    let process = std::process::id().to_string();
    let raised = Command::new("prlimit")
        .args(["--pid", &process, "--nofile=20000:"])
        .status()
        .context("prlimit of util-linux cannot be started")?;
    ensure!(
        raised.success(),
        "10,000 connections need as many open files: raise `ulimit -Hn` to 20000"
    );
    Ok(())
}

pub(crate) fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Number and model of the processors, and the amount of memory.
pub(crate) fn describe() -> String {
    let field = |file: &str, name: &str| {
        let text = read_to_string(file).unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with(name));
        let value = line.and_then(|line| line.split_once(':'));
        value.map_or("unknown".to_owned(), |(_, value)| value.trim().to_owned())
    };
    let memory = field("/proc/meminfo", "MemTotal");
    let kib: f64 = memory
        .split(' ')
        .next()
        .and_then(|kib| kib.parse().ok())
        .unwrap_or_default();
    format!(
        "{} cores ({}), {:.0} GiB",
        processors(),
        field("/proc/cpuinfo", "model name"),
        kib / 1_048_576.0
    )
}

/// The commit that is checked out, with the suffix `-dirty` if files differ from it.
pub(crate) fn commit() -> String {
    let described = Command::new("git")
        .args(["describe", "--always", "--dirty", "--exclude", "*"])
        .output();
    match described {
        Ok(output) if output.status.success() => {
            String::from_utf8_lossy(&output.stdout).trim().to_owned()
        }
        _ => "unknown".to_owned(),
    }
}

/// The size of a file, or of all files in a directory.
pub(crate) fn megabytes_of(path: &Path) -> Result<f64> {
    let metadata = std::fs::symlink_metadata(path)?;
    if !metadata.is_dir() {
        return Ok(metadata.len() as f64 / 1_048_576.0);
    }
    let mut sum = 0.0;
    for entry in std::fs::read_dir(path)? {
        sum += megabytes_of(&entry?.path())?;
    }
    Ok(sum)
}
