//! How far an operator reads ahead.

use exec_operators::ReadAheadWindow;

/// The windows for 2,000 tasks, if a batch has room for the reads of so many.
fn windows(rows_wanted: u64, room: usize) -> Vec<usize> {
    let (mut window, mut sizes, mut known) = (ReadAheadWindow::default(), Vec::new(), 0);
    for at in 0..2000 {
        window.advance();
        if at >= known {
            let size = window.miss(2000 - at, rows_wanted);
            known = at + size.min(room);
            sizes.push(size);
        }
    }
    sizes
}

#[test]
fn windows_grow_below_a_limit_and_shrink_if_they_do_not_fit() {
    assert_eq!(windows(u64::MAX, usize::MAX), [1024, 976]);
    assert_eq!(windows(1, usize::MAX), [32, 128, 512, 1024, 304]);
    let tight = windows(u64::MAX, 1);
    assert!(tight.iter().sum::<usize>() < 20 * tight.len(), "{tight:?}");
}
