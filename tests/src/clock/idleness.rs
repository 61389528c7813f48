//! Asks Linux whether any part of a scenario has work to do (`proc_pid_stat(5)`,
//! `proc_tid_children(5)`, and `sched-stats.rst` in its documentation).
//!
//! A thread that waits for a processor counts as running. A write to a pipe or to a loopback socket
//! wakes its reader before the writer goes to sleep. So if all threads sleep at the same moment,
//! only a timer can wake one of them.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;

use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::runtime::{Handle, RuntimeFlavor, RuntimeMetrics};

/// The thread of a scenario, all processes that descend from it, and its local AWS.
pub(super) struct Participants {
    runtime: RuntimeMetrics,
    /// The thread's folder in `/proc`.
    folder: String,
    local_aws: u32,
    /// The threads that the last search has found.
    threads: Vec<Thread>,
}

impl Participants {
    pub(super) fn of_this_thread(local_aws: u32) -> Self {
        let runtime = Handle::current();
        assert_eq!(
            runtime.runtime_flavor(),
            RuntimeFlavor::CurrentThread,
            "a simulated clock belongs to one thread"
        );
        let folder = fs::canonicalize("/proc/thread-self").expect("the scenarios need Linux");
        let folder = folder.display().to_string();
        assert!(
            children(&folder).is_some() && Thread::open(&folder).is_some(),
            "the scenarios need a kernel with CONFIG_PROC_CHILDREN and CONFIG_SCHED_INFO"
        );
        // Two files stay open for each thread, and the usual soft limit is only 1,024.
        let mut open_files = getrlimit(Resource::Nofile);
        open_files.current = open_files.maximum;
        setrlimit(Resource::Nofile, open_files).expect("a soft limit can be raised");
        Self {
            runtime: runtime.metrics(),
            folder,
            local_aws,
            threads: Vec::new(),
        }
    }

    pub(super) fn are_idle(&mut self) -> bool {
        if !self.is_parked() {
            return false;
        }
        if let Some(awake) = self.threads.iter().position(Thread::is_awake) {
            // It is the most likely one to be awake next time.
            self.threads[..=awake].rotate_right(1);
            return false;
        }
        // A thread that is checked late may have woken one that was checked early, or started a new
        // one. It has run then.
        if self.threads.is_empty() || self.threads.iter().any(Thread::has_run) {
            let is_complete = self.search().is_some();
            if !is_complete {
                self.threads.clear();
                return false;
            }
            return self.are_idle();
        }
        self.is_parked()
    }

    /// The scenario's thread also sleeps in a blocking call, such as for another test's lock.
    fn is_parked(&self) -> bool {
        self.runtime.worker_park_unpark_count(0) % 2 == 1
    }

    /// `None` if a thread has started or ended meanwhile.
    fn search(&mut self) -> Option<()> {
        let folders = self.folders()?;
        self.threads
            .retain(|thread| folders.contains(&thread.folder));
        for folder in &folders {
            match self
                .threads
                .iter_mut()
                .find(|thread| thread.folder == *folder)
            {
                Some(known) => known.usage = read(&known.schedstat)?,
                None => self.threads.push(Thread::open(folder)?),
            }
        }
        (folders == self.folders()?).then_some(())
    }

    /// The folders of all threads.
    fn folders(&self) -> Option<Vec<String>> {
        let mut folders = vec![self.folder.clone()];
        let mut processes = vec![self.local_aws];
        processes.extend(children(&self.folder)?);
        while let Some(process) = processes.pop() {
            for thread in fs::read_dir(format!("/proc/{process}/task")).ok()? {
                folders.push(thread.ok()?.path().into_os_string().into_string().ok()?);
            }
            processes.extend(children(&format!("/proc/{process}/task/{process}"))?);
        }
        Some(folders)
    }
}

/// Its files stay open, because opening them costs more than reading them.
struct Thread {
    folder: String,
    stat: File,
    schedstat: File,
    /// Its processor time and its number of time slices at the last search.
    usage: Head,
}

impl Thread {
    fn open(folder: &str) -> Option<Self> {
        let schedstat = File::open(format!("{folder}/schedstat")).ok()?;
        Some(Self {
            folder: folder.to_owned(),
            stat: File::open(format!("{folder}/stat")).ok()?,
            usage: read(&schedstat)?,
            schedstat,
        })
    }

    fn is_awake(&self) -> bool {
        let Some(stat) = read(&self.stat) else {
            return false;
        };
        // It begins with `id (name) state`. `S` is sleeping, and `Z` has ended.
        let name_end = stat.iter().rposition(|byte| *byte == b')');
        !matches!(stat[name_end.expect("a name") + 2], b'S' | b'Z')
    }

    /// Since the last search. This is also true if it has ended.
    fn has_run(&self) -> bool {
        read(&self.schedstat) != Some(self.usage)
    }
}

/// As much of a file as is needed here.
type Head = [u8; 40];

/// `None` if the thread has ended.
fn read(file: &File) -> Option<Head> {
    let mut head: Head = [0; _];
    file.read_at(&mut head, 0).ok()?;
    Some(head)
}

fn children(thread: &str) -> Option<Vec<u32>> {
    let list = fs::read_to_string(format!("{thread}/children")).ok()?;
    list.split_whitespace().map(|id| id.parse().ok()).collect()
}
