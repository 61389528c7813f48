//! A volume with protokube's layout, kept as a directory that a test can copy and damage.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use etcd_backup_etcd::{BlockSource, BlockSourceError, Findings, InspectionDepth, inspect};

const IMAGE_BYTES: u64 = 1 << 30;

pub(crate) struct DirectoryVolume {
    /// The working directory. The volume's files are in its `root` subdirectory, next to any
    /// scratch files.
    pub(crate) dir: PathBuf,
}

impl DirectoryVolume {
    pub(crate) fn blank() -> Self {
        static NEXT_ID: AtomicUsize = AtomicUsize::new(0);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        let name = format!("volume-{}-{id}", std::process::id());
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        fs::create_dir_all(&dir).expect("the directory should be created");
        Self { dir }
    }

    pub(crate) fn copy(&self) -> Self {
        let copy = Self::blank();
        run(Command::new("cp")
            .args(["-a", "--sparse=always"])
            .args([&self.dir.join("root"), &copy.dir]));
        copy
    }

    pub(crate) fn data_dir(&self) -> PathBuf {
        self.dir.join("root/var/etcd/data")
    }

    pub(crate) fn db(&self) -> PathBuf {
        self.data_dir().join("member/snap/db")
    }

    /// Lists the `snap` or `wal` files, oldest first.
    pub(crate) fn list_files(&self, kind: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.data_dir().join("member").join(kind))
            .expect("the directory should exist");
        let mut paths: Vec<_> = entries
            .map(|entry| entry.expect("the entry should be readable").path())
            .collect();
        paths.retain(|path| path.extension().is_some_and(|end| end == kind));
        paths.sort();
        paths
    }

    pub(crate) fn latest_file(&self, kind: &str) -> PathBuf {
        self.list_files(kind).pop().expect("the file should exist")
    }

    /// Builds an ext4 image from the files, and returns the findings of a shallow and a deep
    /// inspection.
    pub(crate) fn inspect(&self) -> [Findings; 2] {
        let path = self.dir.join("image");
        let file = File::create(&path).expect("the file should be created");
        file.set_len(IMAGE_BYTES)
            .expect("the file should be resized");
        run(Command::new("mke2fs")
            .env("PATH", concat!(env!("PATH"), ":/usr/sbin:/sbin"))
            .args(["-q", "-F", "-t", "ext4", "-b", "4096", "-d"])
            .args([&self.dir.join("root"), &path]));
        let image = Arc::new(Ext4ImageFile(
            File::open(path).expect("the image should open"),
        ));
        [InspectionDepth::Shallow, InspectionDepth::Deep]
            .map(|depth| inspect(image.clone(), depth).expect("the inspection should run"))
    }
}

impl Drop for DirectoryVolume {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.dir);
    }
}

pub(crate) fn run(command: &mut Command) {
    let output = command.output().expect("the program should start");
    assert!(output.status.success(), "{command:?}: {output:?}");
}

struct Ext4ImageFile(File);

impl BlockSource for Ext4ImageFile {
    fn size(&self) -> u64 {
        IMAGE_BYTES
    }

    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), BlockSourceError> {
        self.0
            .read_exact_at(buf, offset)
            .expect("the image should be readable");
        Ok(())
    }
}
