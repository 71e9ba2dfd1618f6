use crate::planted::{Bug, plant};
use crate::random::Random;
use crate::rotation::rotate;
use crate::sums::{byte_product, float_product, portable_byte_product};
use crate::{Cell, Codebook, LAST_CELL, Metric, Trainer, Training, estimate};

const METRICS: [Metric; 4] = [Metric::L2, Metric::InnerProduct, Metric::Cosine, Metric::Hamming];

/// A multiple of 1/64, from -2 to 2.
fn number(random: &mut Random) -> f32 {
    ((random.word() >> 56) as f32 - 128.0) / 64.0
}

fn byte(random: &mut Random) -> i8 {
    ((random.word() % 255) as i32 - 127) as i8
}

fn vector(random: &mut Random, dimensions: usize) -> Vec<f32> {
    (0..dimensions).map(|_| number(random)).collect()
}

fn for_metric(vector: Vec<f32>, metric: Metric) -> Vec<f32> {
    vector.into_iter().map(|x| if metric == Metric::Hamming { f32::from(x > 0.0) } else { x }).collect()
}

/// The bytes of a codebook with twelve groups of three cells.
fn stored_codebook(metric: u8, dimensions: u16, random: &mut Random) -> Vec<u8> {
    let width = dimensions.next_multiple_of(64);
    let mut bytes = vec![1, metric];
    bytes.extend(dimensions.to_le_bytes());
    bytes.extend([12, 0]);
    bytes.extend(1f32.to_le_bytes());
    bytes.extend((0..width).flat_map(|_| (number(random) / 16.0).to_le_bytes()));
    bytes.extend([3u8, 0].repeat(12));
    for _ in 0..12 + 36 {
        bytes.extend((1f32 / 1024.0).to_le_bytes());
        bytes.extend((0..width).map(|_| byte(random).cast_unsigned()));
    }
    bytes
}

/// The first cells, and the FNV-1a hash of the codes, of twenty vectors.
fn some_entries(metric: u8, dimensions: u16) -> ([Cell; 4], u64) {
    let mut random = Random(1);
    let bytes = stored_codebook(metric, dimensions, &mut random);
    let codebook = Codebook::decode(&bytes).unwrap();
    assert_eq!(codebook.encode(), bytes);
    let mut cells = Vec::new();
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for _ in 0..20 {
        let vector = for_metric(vector(&mut random, usize::from(dimensions)), codebook.metric());
        let (cell, code) = codebook.entry(Some(vector.as_slice()));
        cells.push(cell);
        hash = code.iter().fold(hash, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3));
    }
    (cells[..4].try_into().unwrap(), hash)
}

/// Indexes store these entries, so the values must never change (VX2).
#[test]
fn entries_have_their_recorded_bytes() {
    let recorded: [(u8, u16, [Cell; 4], u64); 5] = [
        (0, 3, [18, 18, 15, 1], 0xf506_67f2_79d2_46d8),
        (0, 150, [29, 22, 22, 24], 0xc2aa_6a4f_e880_b311),
        (1, 150, [29, 22, 22, 24], 0x484c_eea8_0b2d_86f2),
        (2, 256, [3, 11, 20, 22], 0x7c1a_d2c0_98d7_ee74),
        (3, 70, [22, 15, 6, 15], 0x6e6a_0adf_493e_2093),
    ];
    for (metric, dimensions, first_cells, hash) in recorded {
        assert_eq!(some_entries(metric, dimensions), (first_cells, hash), "{metric}, {dimensions}");
    }
    let right = some_entries(0, 150);
    let _planted = plant(Bug::SumsInOtherOrder);
    assert_ne!(some_entries(0, 150), right);
}

#[test]
fn a_damaged_codebook_is_refused() {
    let bytes = stored_codebook(0, 3, &mut Random(1));
    assert!((0..bytes.len()).all(|end| Codebook::decode(&bytes[..end]).is_none()));
    // The format, the metric, the dimensions, the groups, and the cells of the first group.
    for (at, value) in [(0, 2), (1, 4), (2, 0), (4, 0), (10 + 4 * 64, 0)] {
        let mut damaged = bytes.clone();
        damaged[at] = value;
        assert!(Codebook::decode(&damaged).is_none(), "byte {at}");
    }
}

#[test]
fn each_processor_gets_the_same_product() {
    let mut random = Random(2);
    let mut bytes = || (0..640).map(|_| byte(&mut random)).collect::<Vec<i8>>();
    for (a, b) in [(bytes(), bytes()), (vec![127; 64_000], vec![-127; 64_000])] {
        assert_eq!(byte_product(&a, &b), portable_byte_product(&a, &b));
    }
}

#[test]
fn the_rotation_keeps_the_length_and_spreads_it() {
    for width in [64, 192, 384, 1024, 1536] {
        for at in [0, width / 2, width - 1] {
            let mut values = vec![0f32; width];
            values[at] = 1.0;
            rotate(&mut values);
            assert!((float_product(&values, &values) - 1.0).abs() < 1e-4);
            assert!(values.iter().all(|value| value * value * (width as f32) < 30.0), "{width} {at}");
        }
    }
}

fn distance(metric: Metric, a: &[f32], b: &[f32]) -> f32 {
    let product = |a: &[f32], b: &[f32]| a.iter().zip(b).map(|(x, y)| x * y).sum::<f32>();
    match metric {
        Metric::L2 | Metric::Hamming => product(a, a) + product(b, b) - 2.0 * product(a, b),
        Metric::InnerProduct => -product(a, b),
        Metric::Cosine => -product(a, b) / (product(a, a) * product(b, b)).sqrt(),
    }
}

/// The positions of the smallest values.
fn smallest(values: impl Iterator<Item = f32>, count: usize) -> Vec<usize> {
    let mut all: Vec<(f32, usize)> = values.zip(0..).collect();
    all.sort_by(crate::points::nearer);
    all.into_iter().take(count).map(|(_, at)| at).collect()
}

fn train(metric: Metric, rows: &[Vec<f32>], cells: usize) -> Training {
    let mut trainer = Trainer::new(&Codebook::untrained(metric, rows[0].len()).unwrap(), rows.len());
    rows.iter().for_each(|row| trainer.add(row));
    trainer.train(cells, rows.len() as u64, &|| false).unwrap()
}

/// The rows lie around 30 topics, away from zero, and differ in their lengths.
#[test]
fn few_cells_and_few_candidates_have_most_neighbours() {
    for metric in METRICS {
        let mut random = Random(3);
        let topics: Vec<Vec<f32>> = (0..30).map(|_| vector(&mut random, 100)).collect();
        let mut draw = |_: usize| {
            let topic = &topics[(random.word() % 30) as usize];
            let length = 1.0 + number(&mut random) / 8.0;
            for_metric(topic.iter().map(|x| length * (x + 0.5 + number(&mut random) / 2.0)).collect(), metric)
        };
        let rows: Vec<Vec<f32>> = (0..3000).map(&mut draw).collect();
        let Training { codebook, budget } = train(metric, &rows, 100);
        assert!((80..=120).contains(&codebook.cells()) && budget <= 25, "{codebook:?}: {budget}");
        assert_eq!(Codebook::decode(&codebook.encode()).as_ref(), Some(&codebook));
        let entries: Vec<(Cell, Vec<u8>)> =
            rows.iter().map(|row| codebook.entry(Some(row.as_slice()))).collect();
        let mut found = 0;
        for wanted in (0..20).map(&mut draw) {
            let query = codebook.query(&wanted).unwrap();
            let cells = &query.nearest_cells()[..budget];
            let bytes = query.encode(cells);
            let estimates = entries.iter().map(|(_, code)| estimate(&bytes, code));
            let mut candidates = smallest(estimates, 60);
            candidates.retain(|at| cells.contains(&entries[*at].0));
            let nearest = smallest(rows.iter().map(|row| distance(metric, row, &wanted)), 10);
            found += nearest.iter().filter(|at| candidates.contains(at)).count();
        }
        assert!(found >= 170, "{metric:?}: {found} of 200");
    }
}

#[test]
fn extreme_and_equal_vectors_have_cells_and_estimates() {
    let values = [0.0, f32::MAX, f32::MIN, f32::MIN_POSITIVE, 1e-44, 1e-20, 1.0];
    let extreme: Vec<Vec<f32>> = values.iter().flat_map(|a| values.map(|b| vec![*a, b, *a])).collect();
    for metric in METRICS {
        for rows in [extreme.clone(), vec![vec![1.0; 3]; 200], vec![vec![0.0; 3]; 200]] {
            let Training { codebook, budget } = train(metric, &rows, 9);
            assert!((1..=codebook.cells()).contains(&budget));
            assert_eq!(Codebook::decode(&codebook.encode()).as_ref(), Some(&codebook));
            for query in extreme.iter().filter_map(|vector| codebook.query(vector)) {
                let bytes = query.encode(&query.nearest_cells());
                for vector in &extreme {
                    let (cell, code) = codebook.entry(Some(vector.as_slice()));
                    assert_eq!(
                        estimate(&bytes, &code) < f32::MAX,
                        cell != LAST_CELL,
                        "{metric:?} {vector:?}"
                    );
                }
            }
        }
    }
}

#[test]
fn rows_without_a_distance_and_malformed_bytes_come_last() {
    let codebook = Codebook::untrained(Metric::Cosine, 2).unwrap();
    let query = codebook.query(&[1.0, 2.0]).unwrap().encode(&[0]);
    let null = codebook.entry(None);
    let zero = codebook.entry(Some([0.0, 0.0].as_slice()));
    assert_eq!((null.0, estimate(&query, &null.1)), (LAST_CELL, f32::INFINITY));
    assert_eq!((zero.0, estimate(&query, &zero.1)), (LAST_CELL, f32::MAX));
    assert!(codebook.query(&[0.0, 0.0]).is_none() && codebook.query(&[1.0]).is_none());
    let (_, code) = codebook.entry(Some([1.0, 2.0].as_slice()));
    assert!(estimate(&query, &code).abs() < 0.1);
    assert!((0..query.len()).all(|end| estimate(&query[..end], &code) == f32::MAX));
    assert!((1..code.len()).all(|end| estimate(&query, &code[..end]) == f32::MAX));
}

#[test]
fn a_training_can_be_stopped() {
    let mut trainer = Trainer::new(&Codebook::untrained(Metric::L2, 1).unwrap(), 10);
    trainer.add(&[1.0]);
    assert!(trainer.train(2, 1, &|| true).is_none());
}
