//! What the model of files keeps through a power failure.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;

use sim::choices::Choices;
use sim::os::{FileKind, FileSystem};

const SECTOR: usize = 512;

fn both() -> [FileSystem; 2] {
    [FileSystem::journalling(), FileSystem::posix()]
}

fn all() -> [FileSystem; 3] {
    [FileSystem::journalling(), FileSystem::posix(), FileSystem::ext4()]
}

fn sync(disk: &mut FileSystem, path: &str) {
    disk.end_sync(disk.begin_sync(Some(disk.find(path, true).expect("it exists"))));
}

/// Writes a sector for each letter of `text`, from sector `first` on. Makes the file if it does not exist.
fn write(disk: &mut FileSystem, path: &str, first: usize, text: &str) {
    let inode = disk.find(path, true).or_else(|_| disk.create_file(path, 0o644)).expect("its directory exists");
    let bytes: Vec<u8> = text.bytes().flat_map(|letter| [letter; SECTOR]).collect();
    assert_eq!(disk.write(inode, (first * SECTOR) as u64, &bytes), Ok(bytes.len()));
}

/// Gives a disk the durable file `/f`.
fn with_file(mut disk: FileSystem, text: &str) -> FileSystem {
    write(&mut disk, "/f", 0, text);
    disk.end_sync(disk.begin_sync(None));
    disk
}

/// The different states after many power failures, such as `f=ab g=`: a letter for each sector, and `0` for zeros.
fn survivors(disk: &FileSystem) -> Vec<String> {
    let state = |seed| {
        let mut disk = disk.clone();
        disk.fail_power(&mut Choices::new(seed).plan());
        let file = |(name, inode): (&String, &u64)| {
            let bytes = disk.read(*inode, 0, usize::MAX).expect("it is a file");
            assert!(bytes.chunks(SECTOR).all(|sector| sector == [sector[0]; SECTOR]), "a sector is torn");
            format!("{name}={}", bytes.iter().step_by(SECTOR).map(|byte| *byte.max(&b'0') as char).collect::<String>())
        };
        let root = disk.find("/", true).and_then(|root| disk.entries(root)).expect("there is a root");
        root.iter().map(file).collect::<Vec<_>>().join(" ")
    };
    (0..400).map(state).collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
fn synced_writes_are_kept() {
    for mut disk in all().map(|disk| with_file(disk, "aa")) {
        write(&mut disk, "/f", 1, "bb");
        sync(&mut disk, "/f");
        assert_eq!(survivors(&disk), ["f=abb"]);
    }
}

#[test]
fn a_second_sync_does_not_make_up_for_a_failed_one() {
    for mut disk in [FileSystem::posix(), FileSystem::ext4()].map(|disk| with_file(disk, "a")) {
        write(&mut disk, "/f", 0, "bb");
        disk.fail_sync(disk.begin_sync(None));
        sync(&mut disk, "/f");
        assert_eq!(survivors(&disk), ["f=a0"]);
        write(&mut disk, "/f", 0, "bb");
        sync(&mut disk, "/f");
        assert_eq!(survivors(&disk), ["f=bb"]);
    }
}

#[test]
fn after_a_commit_ext4_tears_an_append_inside_a_block() {
    let mut disk = with_file(FileSystem::ext4(), "a");
    write(&mut disk, "/f", 1, "bc");
    sync(&mut disk, "/");
    assert_eq!(survivors(&disk), ["f=a00", "f=a0c", "f=ab0", "f=abc"]);
}

#[test]
fn ext4_shows_new_blocks_whole_and_in_their_order() {
    let mut disk = with_file(FileSystem::ext4(), "");
    write(&mut disk, "/f", 0, "aaaaaaaabb");
    sync(&mut disk, "/");
    assert_eq!(survivors(&disk), ["f=", "f=00000000", "f=0000000000", "f=aaaaaaaa", "f=aaaaaaaa00", "f=aaaaaaaabb"]);
}

#[test]
fn under_ext4_a_page_may_have_any_version_since_its_last_sync() {
    let mut disk = with_file(FileSystem::ext4(), "a");
    ["b", "c"].into_iter().for_each(|text| write(&mut disk, "/f", 0, text));
    assert_eq!(survivors(&disk), ["f=a", "f=b", "f=c"]);
}

/// With a cost that is quadratic in the unsynced writes, this takes minutes.
#[test]
fn ext4_survives_a_power_failure_after_many_unsynced_writes() {
    let mut disk = with_file(FileSystem::ext4(), "");
    let file = disk.find("/f", true).unwrap();
    (0..20_000).for_each(|page| _ = disk.write(file, page * 4_096, b"a"));
    for seed in 0..6 {
        let mut disk = disk.clone();
        disk.fail_power(&mut Choices::new(seed).plan());
        let pages = disk.parts(file);
        assert!((0..).zip(pages).all(|(page, (at, bytes))| at == page * 4_096 && bytes[0] == b'a'), "seed {seed}");
    }
}

/// The recording of Linux has no syncs that overlap each other, or later changes.
#[test]
fn under_ext4_a_sync_that_succeeds_saves_its_part_whatever_happens_meanwhile() {
    for seed in 0..300 {
        let (mut disk, mut choice) = (with_file(FileSystem::ext4(), "a"), Choices::new(seed).plan());
        let file = disk.find("/f", true).unwrap();
        // For each of four pages, the last letter in its first sector, and the oldest that may survive.
        let (mut written, mut saved, mut syncs) = ([b'a', 0, 0, 0], [b'a', 0, 0, 0], Vec::new());
        for letter in b'b'..=b'z' {
            let page = choice.below(4) as usize;
            let at = page as u64 * 4_096;
            match choice.below(9) {
                0..=2 => written[page] = disk.write(file, at, &[letter; SECTOR]).map(|_| letter).unwrap(),
                3 => written[page] = disk.write_direct(file, at, &[letter; SECTOR]).map(|_| letter).unwrap(),
                4 => syncs.push((disk.begin_data_sync(file), written, 0..4)),
                5 if syncs.is_empty() => {
                    syncs.push((disk.begin_sync_of_part(file, at..at + 1), written, page..page + 1));
                }
                6 => disk.end_sync(disk.begin_sync(disk.find("/", true).ok())),
                _ if !syncs.is_empty() => {
                    let (sync, covered, pages) = syncs.remove(page % syncs.len());
                    disk.end_sync(sync);
                    pages.for_each(|page| saved[page] = saved[page].max(covered[page]));
                }
                _ => {}
            }
            let mut failed = disk.clone();
            failed.fail_power(&mut choice);
            for (page, oldest) in saved.into_iter().enumerate() {
                let left = failed.read(file, page as u64 * 4_096, 1).unwrap().pop().unwrap_or(0);
                assert!((oldest..=written[page]).contains(&left), "seed {seed}, page {page}");
            }
        }
    }
}

#[test]
fn ext4_keeps_names_in_order_and_a_synced_file_keeps_its_name() {
    let mut disk = FileSystem::ext4();
    ["/f", "/g"].into_iter().for_each(|path| write(&mut disk, path, 0, ""));
    assert_eq!(survivors(&disk), ["", "f=", "f= g="]);
    write(&mut disk, "/g", 0, "a");
    sync(&mut disk, "/g");
    assert_eq!(survivors(&disk), ["f= g=a"]);
}

#[test]
fn under_ext4_a_data_sync_of_an_overwrite_does_not_save_a_rename() {
    let mut disk = FileSystem::ext4();
    write(&mut disk, "/g", 0, "b");
    let mut disk = with_file(disk, "a");
    disk.rename("/g", "/h").unwrap();
    let log = disk.find("/f", true).unwrap();
    write(&mut disk, "/f", 0, "c");
    disk.end_sync(disk.begin_data_sync(log));
    assert_eq!(survivors(&disk), ["f=c g=b", "f=c h=b"]);
    write(&mut disk, "/f", 1, "d");
    disk.end_sync(disk.begin_data_sync(log));
    assert_eq!(survivors(&disk), ["f=cd h=b"]);
}

#[test]
fn under_ext4_an_overwrite_needs_a_commit_only_if_the_clock_has_ticked() {
    for (now_ns, after_sync, after_direct) in
        [(0, &["f=b", "f=b g="][..], &["f=a", "f=b"][..]), (4_000_000, &["f=b g="], &["f=b"])]
    {
        let mut disk = with_file(FileSystem::ext4(), "a");
        disk.set_time(now_ns);
        let mut direct = disk.clone();
        write(&mut disk, "/g", 0, "");
        write(&mut disk, "/f", 0, "b");
        sync(&mut disk, "/f");
        assert_eq!(survivors(&disk), after_sync);
        direct.write_direct(direct.find("/f", true).unwrap(), 0, &[b'b'; SECTOR]).unwrap();
        sync(&mut direct, "/");
        assert_eq!(survivors(&direct), after_direct);
    }
}

#[test]
fn ext4_leaves_no_zeros_in_a_log_while_nothing_else_commits() {
    let mut disk = with_file(FileSystem::ext4(), "a");
    write(&mut disk, "/f", 1, "bc");
    assert_eq!(survivors(&disk), ["f=a", "f=abc"]);
}

#[test]
fn under_ext4_a_data_sync_of_pages_from_before_the_last_commit_may_commit_or_not() {
    let mut disk = with_file(FileSystem::ext4(), "a");
    write(&mut disk, "/g", 0, "b");
    sync(&mut disk, "/");
    write(&mut disk, "/f", 1, "c");
    disk.end_sync(disk.begin_data_sync(disk.find("/g", true).unwrap()));
    assert_eq!(survivors(&disk), ["f=a g=b", "f=a0 g=b", "f=ac g=b"]);
}

#[test]
fn ext4_commits_names_within_5_s_and_writes_data_back_after_30_s() {
    let mut disk = FileSystem::ext4();
    write(&mut disk, "/f", 0, "a");
    for _ in 0..30_000_000_000 / FileSystem::WRITE_BACK_NS {
        disk.write_back();
        assert_eq!(survivors(&disk), ["f=", "f=0", "f=a"]);
    }
    disk.write_back();
    assert_eq!(survivors(&disk), ["f=a"]);
}

#[test]
fn on_a_full_disk_reserved_room_can_be_written_and_a_hole_cannot() {
    let mut disk = FileSystem::ext4();
    let [reserved, sparse] = ["/f", "/g"].map(|path| disk.create_file(path, 0o644).unwrap());
    disk.reserve(reserved, 0..4_096).unwrap();
    disk.set_length(sparse, 4_096).unwrap();
    disk.set_full(true);
    assert_eq!([reserved, sparse].map(|file| disk.write(file, 0, b"a")), [Ok(1), Err(ErrorKind::StorageFull)]);
}

#[test]
fn overwrites_are_lost_torn_and_reordered() {
    for mut disk in all().map(|disk| with_file(disk, "aaa")) {
        write(&mut disk, "/f", 0, "bc");
        assert_eq!(survivors(&disk), ["f=aaa", "f=aca", "f=baa", "f=bca"]);
    }
}

#[test]
fn a_sync_does_not_cover_writes_after_its_beginning() {
    let mut disk = with_file(FileSystem::journalling(), "a");
    write(&mut disk, "/f", 0, "b");
    let pending = disk.begin_sync(None);
    write(&mut disk, "/f", 0, "c");
    assert_eq!(survivors(&disk), ["f=a", "f=c"]);
    disk.end_sync(pending);
    assert_eq!(survivors(&disk), ["f=b", "f=c"]);
}

#[test]
fn a_sync_that_ends_late_does_not_undo_a_later_one() {
    let mut disk = with_file(FileSystem::journalling(), "a");
    let early = disk.begin_sync(None);
    write(&mut disk, "/f", 0, "b");
    sync(&mut disk, "/f");
    disk.end_sync(early);
    assert_eq!(survivors(&disk), ["f=b"]);
}

#[test]
fn appended_bytes_leave_a_prefix_with_a_journal_and_gaps_without() {
    let [journalling, posix] = both().map(|disk| {
        let mut disk = with_file(disk, "a");
        write(&mut disk, "/f", 1, "bc");
        survivors(&disk)
    });
    assert_eq!(journalling, ["f=a", "f=ab", "f=abc"]);
    assert_eq!(posix, ["f=a", "f=a0", "f=a00", "f=a0c", "f=ab", "f=ab0", "f=abc"]);
}

#[test]
fn a_file_that_is_cut_and_written_again_may_be_empty() {
    let mut disk = with_file(FileSystem::journalling(), "aa");
    disk.set_length(disk.find("/f", true).unwrap(), 0).unwrap();
    write(&mut disk, "/f", 0, "b");
    assert_eq!(survivors(&disk), ["f=", "f=aa", "f=b"]);
}

#[test]
fn without_a_journal_a_new_name_needs_a_sync_of_its_directory() {
    let [journalling, mut posix] = both().map(|mut disk| {
        write(&mut disk, "/f", 0, "a");
        sync(&mut disk, "/f");
        disk
    });
    assert_eq!(survivors(&journalling), ["f=a"]);
    assert_eq!(survivors(&posix), ["", "f=a"]);
    sync(&mut posix, "/");
    assert_eq!(survivors(&posix), ["f=a"]);
}

#[test]
fn only_a_journal_keeps_names_in_their_order() {
    let [journalling, posix] = both().map(|mut disk| {
        ["/f", "/g"].into_iter().for_each(|path| write(&mut disk, path, 0, ""));
        survivors(&disk)
    });
    assert_eq!(journalling, ["", "f=", "f= g="]);
    assert_eq!(posix, ["", "f=", "f= g=", "g="]);
}

#[test]
fn a_rename_replaces_a_file_safely_only_after_a_sync() {
    for (disk, is_synced) in both().into_iter().flat_map(|disk| [(disk.clone(), false), (disk, true)]) {
        let mut disk = with_file(disk, "a");
        write(&mut disk, "/g", 0, "b");
        if is_synced {
            sync(&mut disk, "/g");
        }
        disk.rename("/g", "/f").unwrap();
        let states = survivors(&disk);
        assert_eq!(states.iter().all(|state| state.starts_with("f=a") || state == "f=b"), is_synced, "{states:?}");
    }
}

#[test]
fn a_full_disk_has_only_the_room_that_was_freed() {
    let mut disk = with_file(FileSystem::journalling(), "a");
    let other = disk.create_file("/g", 0o644).unwrap();
    disk.set_full(true);
    assert_eq!(disk.write(other, 0, b"b"), Err(ErrorKind::StorageFull));
    disk.remove("/f", false).unwrap();
    assert_eq!(disk.write(other, 0, &[1; 5_000]), Ok(4_096));
}

#[test]
fn dots_are_no_names() {
    let mut disk = FileSystem::journalling();
    assert_eq!(["/.", "/.."].map(|path| disk.create_file(path, 0o644)), [Err(ErrorKind::InvalidInput); 2]);
}

/// Every path with its inode and its bytes. Checks the numbers of links.
fn tree(disk: &FileSystem) -> BTreeMap<String, (u64, Vec<u8>)> {
    let (mut tree, mut open) = (BTreeMap::new(), vec![(String::new(), disk.find("/", true).expect("there is a root"))]);
    while let Some((path, inode)) = open.pop() {
        open.extend(disk.entries(inode).into_iter().flatten().map(|(name, inode)| (format!("{path}/{name}"), *inode)));
        tree.insert(path, (inode, disk.read(inode, 0, usize::MAX).unwrap_or_default()));
    }
    for (inode, _) in tree.values() {
        assert_eq!(disk.metadata(*inode).links as usize, tree.values().filter(|(other, _)| other == inode).count());
    }
    tree
}

#[test]
fn random_operations_never_panic_and_a_sync_of_everything_loses_nothing() {
    for seed in 0..225 {
        let (mut disk, mut choice) = (all()[seed as usize % 3].clone(), Choices::new(seed).plan());
        let (mut syncs, mut held) = (Vec::new(), Vec::new());
        for _ in 0..200 {
            let [path, other] = [(); 2].map(|()| -> String {
                (0..=choice.below(5) / 2).map(|_| *choice.pick(&["/a", "/a", "/b", "/b", "/c", "/.."])).collect()
            });
            let (at, byte) = (choice.below(9_000), choice.below(256) as u8);
            let inode = if byte < 64 && !held.is_empty() { Ok(*choice.pick(&held)) } else { disk.find(&path, true) };
            match (choice.below(17), inode) {
                (0 | 1, _) => _ = disk.create_file(&path, 0o644),
                (2 | 3, _) => _ = disk.create_directory(&path, 0o755),
                (4, _) => _ = disk.create_symlink(&path, &other[usize::from(byte % 2)..]),
                (5, _) => _ = disk.remove(&path, byte % 2 == 0),
                (6 | 7, _) => _ = disk.rename(&path, &other),
                (8, Ok(inode)) => _ = disk.link(inode, &other),
                (9, Ok(inode)) if byte % 2 == 0 => _ = disk.write_direct(inode, at, &[byte; 5_000]),
                (9 | 10, Ok(inode)) => _ = disk.write(inode, at, &vec![byte; usize::from(byte) * 20]),
                (11, Ok(inode)) if byte % 4 == 0 => _ = disk.allocate(inode, at..at + 3_000),
                (11, Ok(inode)) => _ = disk.set_length(inode, at),
                (12, Ok(inode)) => syncs.push(disk.begin_sync(Some(inode))),
                (13, _) if !syncs.is_empty() => disk.end_sync(syncs.remove(at as usize % syncs.len())),
                (14, Ok(inode)) if disk.metadata(inode).kind == FileKind::File => disk.hold(*held.push_mut(inode)),
                (15, _) => held.pop().into_iter().for_each(|inode| disk.release(inode)),
                (16, _) if byte < 128 => {
                    let before = tree(&disk);
                    if byte < 32 {
                        disk.end_sync(disk.begin_sync(None));
                    }
                    (syncs, held) = Default::default();
                    disk.fail_power(&mut choice);
                    assert!(tree(&disk) == before || byte >= 32, "seed {seed}");
                }
                (16, Ok(inode)) if byte < 160 => _ = disk.punch_hole(inode, at..at + 5_000),
                (16, _) if byte < 192 => disk.write_back(),
                (_, Ok(inode)) => _ = disk.path_of(inode),
                _ => {}
            }
        }
    }
}
