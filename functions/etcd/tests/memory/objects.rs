//! As many objects of Kubernetes as the largest clusters have. Who asks for one namespace needs no memory for the others.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;

use etcd_backup_etcd::files::{self, Fault};
use etcd_backup_etcd::objects::{Stored, Wanted, get, list};

use crate::db::{Element, NEXT, PAGE, branch, db, leaf, revision};
use crate::{MOST, most_held};

/// How many versions a page has. bbolt can count to 65,535.
const IN_PAGE: u64 = 50_000;
const PAGES: u64 = 40;
/// The API server accepts about as many bytes in one request (`--max-request-bytes` of etcd).
const LARGE: usize = 1_500_000;

fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    let seven_bits = |length: usize| u8::try_from(length & 0x7f).expect("seven bits");
    let mut field = vec![number << 3 | 2];
    let mut length = bytes.len();
    while length > 0x7f {
        field.push(seven_bits(length) | 0x80);
        length >>= 7;
    }
    field.push(seven_bits(length));
    [&field, bytes].concat()
}

/// A version of an object, as the API server and etcd write it.
fn version(at: u64, namespace: &str, name: &str, text: &str) -> Element {
    let object = format!(
        r#"{{"apiVersion":"example.com/v1","kind":"Order","metadata":{{"name":"{name}","namespace":"{namespace}"}},"text":"{text}"}}"#
    );
    let key = format!("/registry/example.com/orders/{namespace}/{name}");
    (0, revision(at, 0), [field(1, key.as_bytes()), field(5, object.as_bytes())].concat())
}

/// A million objects of one namespace, a million versions of one object of another, and a large object.
fn many() -> Vec<u8> {
    let page = |number: u64| -> Vec<Element> {
        let versions = number * IN_PAGE..(number + 1) * IN_PAGE;
        let one = |at| match number % 2 {
            0 => version(at, "catalog", &format!("order-{at}"), ""),
            _ => version(at, "payments", "often", &at.to_string()),
        };
        versions.map(one).collect()
    };
    let last = vec![version(PAGES * IN_PAGE, "payments", "large", &"x".repeat(LARGE))];
    let (mut next, mut children, mut leaves) = (NEXT + 1, Vec::new(), Vec::new());
    for elements in (0..PAGES).map(page).chain([last]) {
        children.push((elements[0].1.clone(), next));
        leaves.push(leaf(next, &elements));
        next += (leaves[leaves.len() - 1].len() / PAGE) as u64;
    }
    leaves.insert(0, branch(NEXT, &children, 0));
    db(1, NEXT, NEXT, &leaves)
}

#[test]
fn a_namespace_among_a_million_versions_takes_little_memory() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("many-objects.db");
    std::fs::write(&file, many()).expect("there is room");
    let mut measuring = Command::new(std::env::current_exe().expect("this test"));
    measuring.args(["--exact", "objects::measured", "--ignored", "--nocapture"]).env("MANY_OBJECTS", &file);
    let measured = measuring.status().expect("it runs");
    std::fs::remove_file(file).expect("no longer needed");
    assert!(measured.success());
}

#[test]
#[ignore = "run by the test above, in a process of its own"]
fn measured() {
    let db = OnDisk(File::open(std::env::var_os("MANY_OBJECTS").expect("said by the test above")).expect("a file"));
    let before = most_held();
    let payments = Wanted { namespace: Some("payments".to_owned()), ..Wanted::default() };
    let found = get(&db, &payments).expect("sound");
    let taken = most_held() - before;
    let texts = found.iter().map(|one| match &one.stored {
        Stored::Object(object, _) => object["text"].as_str().expect("text").to_owned(),
        other => panic!("{other:?}"),
    });
    assert_eq!(texts.collect::<Vec<_>>(), ["x".repeat(LARGE), (PAGES * IN_PAGE - 1).to_string()]);
    println!("one namespace: {} MiB", taken >> 20);
    assert!(taken <= MOST / 4, "{} MiB", taken >> 20);

    let counts = list(&db, &Wanted::default()).expect("sound");
    assert_eq!(counts.values().map(|count| count.objects).collect::<Vec<_>>(), [PAGES / 2 * IN_PAGE, 2]);
    let taken = most_held() - before;
    println!("all counted: {} MiB", taken >> 20);
    assert!(taken <= MOST, "{} MiB", taken >> 20);
}

struct OnDisk(File);

impl files::File for OnDisk {
    fn size(&self) -> u64 {
        self.0.metadata().expect("a file").len()
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), Fault> {
        self.0.read_exact_at(into, offset).expect("it can be read");
        Ok(())
    }

    fn prefetch(&self, _: &[Range<u64>]) {}
}
