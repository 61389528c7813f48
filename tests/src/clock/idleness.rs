//! Detects whether all parts of a scenario are idle, using Linux's `/proc` (see `proc_pid_stat(5)`,
//! `proc_tid_children(5)` and the kernel's `sched-stats.rst`).
//!
//! A thread that is waiting for a CPU counts as running. A write to a pipe or loopback socket wakes
//! its reader before the writer sleeps. So if all threads are asleep at the same time, only a timer
//! can wake one.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;

use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::runtime::{Handle, RuntimeFlavor, RuntimeMetrics};

/// A scenario's thread, its descendant processes and its simulated AWS process.
pub(super) struct ClockParticipants {
    runtime: RuntimeMetrics,
    /// The scenario thread's directory in `/proc`.
    directory: String,
    local_aws: u32,
    /// The threads found by the last scan.
    threads: Vec<WatchedThread>,
}

impl ClockParticipants {
    pub(super) fn for_current_thread(local_aws: u32) -> Self {
        let runtime = Handle::current();
        assert_eq!(
            runtime.runtime_flavor(),
            RuntimeFlavor::CurrentThread,
            "a simulated clock needs a single-threaded runtime"
        );
        let directory = fs::canonicalize("/proc/thread-self").expect("the scenarios need Linux");
        let directory = directory.display().to_string();
        assert!(
            children(&directory).is_some() && WatchedThread::open(&directory).is_some(),
            "the scenarios need a kernel with CONFIG_PROC_CHILDREN and CONFIG_SCHED_INFO"
        );
        // Two files stay open for each thread, and the usual soft limit is only 1,024.
        let mut open_files = getrlimit(Resource::Nofile);
        open_files.current = open_files.maximum;
        setrlimit(Resource::Nofile, open_files).expect("the open file limit should be raised");
        Self {
            runtime: runtime.metrics(),
            directory,
            local_aws,
            threads: Vec::new(),
        }
    }

    pub(super) fn are_idle(&mut self) -> bool {
        if !self.is_parked() {
            return false;
        }
        if let Some(awake) = self.threads.iter().position(WatchedThread::is_awake) {
            // Move this thread to the front, because it is the most likely to be awake next time.
            self.threads[..=awake].rotate_right(1);
            return false;
        }
        // The threads are checked one by one, so a thread may have woken an already checked thread,
        // or spawned a new thread, and then gone to sleep. Detect this by the change in its
        // scheduler statistics.
        if self.threads.is_empty() || self.threads.iter().any(WatchedThread::has_run) {
            let is_complete = self.scan().is_some();
            if !is_complete {
                self.threads.clear();
                return false;
            }
            return self.are_idle();
        }
        self.is_parked()
    }

    /// Returns whether the tokio runtime is parked. The thread state is not enough, because the
    /// thread also sleeps in blocking calls, such as waiting for another test's lock.
    fn is_parked(&self) -> bool {
        self.runtime.worker_park_unpark_count(0) % 2 == 1
    }

    /// Refreshes the thread list and statistics. Returns `None` if a thread started or exited
    /// during the scan.
    fn scan(&mut self) -> Option<()> {
        let directories = self.thread_dirs()?;
        self.threads
            .retain(|thread| directories.contains(&thread.directory));
        for directory in &directories {
            match self
                .threads
                .iter_mut()
                .find(|thread| thread.directory == *directory)
            {
                Some(known) => known.usage = read_prefix(&known.schedstat)?,
                None => self.threads.push(WatchedThread::open(directory)?),
            }
        }
        (directories == self.thread_dirs()?).then_some(())
    }

    /// Returns the `/proc` directories of all participating threads.
    fn thread_dirs(&self) -> Option<Vec<String>> {
        let mut directories = vec![self.directory.clone()];
        let mut processes = vec![self.local_aws];
        processes.extend(children(&self.directory)?);
        while let Some(process) = processes.pop() {
            for thread in fs::read_dir(format!("/proc/{process}/task")).ok()? {
                directories.push(thread.ok()?.path().into_os_string().into_string().ok()?);
            }
            processes.extend(children(&format!("/proc/{process}/task/{process}"))?);
        }
        Some(directories)
    }
}

/// A thread's `/proc` files. They are kept open, because opening costs more than reading.
struct WatchedThread {
    directory: String,
    stat: File,
    schedstat: File,
    /// The thread's CPU time and time slice count at the last scan.
    usage: ProcFilePrefix,
}

impl WatchedThread {
    fn open(directory: &str) -> Option<Self> {
        let schedstat = File::open(format!("{directory}/schedstat")).ok()?;
        Some(Self {
            directory: directory.to_owned(),
            stat: File::open(format!("{directory}/stat")).ok()?,
            usage: read_prefix(&schedstat)?,
            schedstat,
        })
    }

    fn is_awake(&self) -> bool {
        let Some(stat) = read_prefix(&self.stat) else {
            return false;
        };
        // The line starts with `id (name) state`. `S` means sleeping, and `Z` exited.
        let name_end = stat.iter().rposition(|byte| *byte == b')');
        !matches!(
            stat[name_end.expect("stat should include a name") + 2],
            b'S' | b'Z'
        )
    }

    /// Returns whether the thread has run or exited since the last scan.
    fn has_run(&self) -> bool {
        read_prefix(&self.schedstat) != Some(self.usage)
    }
}

/// The first bytes of a `/proc` file, which hold all the fields needed here.
type ProcFilePrefix = [u8; 40];

/// Reads the start of a `/proc` file. Returns `None` if the thread has exited.
fn read_prefix(file: &File) -> Option<ProcFilePrefix> {
    let mut head: ProcFilePrefix = [0; _];
    file.read_at(&mut head, 0).ok()?;
    Some(head)
}

fn children(thread: &str) -> Option<Vec<u32>> {
    let list = fs::read_to_string(format!("{thread}/children")).ok()?;
    list.split_whitespace().map(|id| id.parse().ok()).collect()
}
