//! Retained files survive a crash, and can be ingested again (CU1, CU2).

use security::sealing::Secret;
use storage::{Engine, Space, keys, retained};
use storage_rocks::{Options, StoreKeys, open};

#[test]
fn retained_files_are_ingested_after_a_crash_at_each_step() {
    let key = |i: u32| keys::intent_key(&i.to_be_bytes());
    for (ingested_before, is_encrypted) in [(false, false), (true, false), (true, true)] {
        let directory = tempfile::tempdir().unwrap();
        let files = || std::fs::read_dir(directory.path().join("data/incoming")).unwrap().count();
        let store_keys = is_encrypted.then(|| StoreKeys { key: Secret::random(), old: None });
        let options = Options { keys: store_keys, ..Options::default() };
        let data = open(directory.path(), &options).unwrap().data;
        let mut writer = data.sorted_writer();
        (0..2_000).for_each(|i| writer.put(&key(i), &[7; 1_000]).unwrap());
        let sorted = writer.finish().unwrap();
        let receipt = retained::retain(&data, &sorted).unwrap();
        assert_eq!(retained::retain(&data, &sorted).unwrap(), receipt);
        if ingested_before {
            data.ingest(&retained::recall(&data, &receipt).unwrap()).unwrap();
        }
        std::mem::forget(sorted);
        drop(data);

        let data = open(directory.path(), &options).unwrap().data;
        assert_eq!(files(), 1);
        data.ingest(&retained::recall(&data, &receipt).unwrap()).unwrap();
        retained::release_all(&data).unwrap();
        assert_eq!(files(), 0);
        data.compact(Space::Mvcc).unwrap();
        assert!((0..2_000).all(|i| data.get(Space::Mvcc, &key(i)).unwrap().is_some()));
        assert!(matches!(retained::recall(&data, &receipt), Err(storage::Error::Corrupt(_))));
    }
}
