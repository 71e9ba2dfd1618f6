use super::*;
use proptest::prelude::*;

fn n(text: &str) -> Numeric {
    Numeric::parse(text).unwrap()
}

#[test]
fn representation_is_unique() {
    assert!(matches!(n("9223372036854775807"), Numeric::Small { .. }));
    assert!(matches!(n("9223372036854775808"), Numeric::Big(_)));
    let back = n("9223372036854775808").sub(&n("1")).unwrap();
    assert!(matches!(back, Numeric::Small { mantissa: i64::MAX, scale: 0 }));
    assert!(matches!(n("-9223372036854775808").neg(), Numeric::Big(_)));
}

#[test]
fn equal_values_hash_alike_across_scales() {
    use std::hash::BuildHasher;
    let state = foldhash_state();
    for (a, b) in [
        ("1.0", "1.00"),
        ("0", "0.000"),
        ("123456789012345678901.0", "123456789012345678901.000"),
        ("1.000000000000000000000000000", "1"),
        ("-5.50", "-5.5"),
    ] {
        assert_eq!(n(a), n(b));
        assert_eq!(state.hash_one(n(a)), state.hash_one(n(b)), "{a} {b}");
    }
}

fn foldhash_state() -> std::hash::BuildHasherDefault<std::collections::hash_map::DefaultHasher> {
    Default::default()
}

fn any_numeric() -> impl Strategy<Value = Numeric> {
    prop_oneof![
        8 => (any::<i64>(), 0u16..25).prop_map(|(m, s)| Numeric::from_parts(m.into(), s)),
        4 => (-1000i64..1000, 0u16..5).prop_map(|(m, s)| Numeric::from_parts(m.into(), s)),
        3 => (any::<i128>(), any::<u64>(), 0u16..60)
            .prop_map(|(a, b, s)| Numeric::from_parts(BigInt::from(a) * b, s)),
        1 => prop_oneof![Just(Numeric::NaN), Just(Numeric::Infinity), Just(Numeric::NegInfinity)],
    ]
}

proptest! {
    #[test]
    fn text_and_groups_round_trip(x in any_numeric()) {
        let back = n(&x.to_string());
        prop_assert_eq!(x.to_string(), back.to_string());
        let groups = Numeric::from_groups(&x.to_groups()).unwrap();
        prop_assert_eq!(x.to_string(), groups.to_string());
    }

    #[test]
    fn order_is_that_of_the_difference(a in any_numeric(), b in any_numeric()) {
        if a.is_finite() && b.is_finite() {
            let difference = a.sub(&b).unwrap();
            prop_assert_eq!(a.cmp(&b), difference.signum().cmp(&0));
        }
        prop_assert_eq!(a.cmp(&b), b.cmp(&a).reverse());
    }

    #[test]
    fn division_is_the_inverse_of_multiplication(a in any_numeric(), b in any_numeric()) {
        if a.is_finite() && b.is_finite() && !b.is_zero() {
            let quotient = a.div_trunc(&b).unwrap();
            let rest = a.rem(&b).unwrap();
            prop_assert_eq!(quotient.mul(&b).unwrap().add(&rest).unwrap(), a.clone());
            prop_assert!(rest.abs() < b.abs());
        }
    }
}

/// Mantissas around the limits of 64 and 128 bits, and scales whose difference may exceed the table of powers.
fn near_a_limit(rng: &base::env::Rng) -> (BigInt, u16) {
    let pick = |among: &[u32]| among[rng.below(among.len() as u64) as usize];
    let size = match rng.below(3) {
        0 => BigInt::from(rng.next_u128() >> rng.below(128)),
        1 => pow10_big(pick(&[0, 2, 18, 19, 37, 38, 39])),
        _ => BigInt::from(1) << pick(&[0, 62, 63, 64, 126, 127, 128]),
    } + (rng.below(3) as i32 - 1);
    (if rng.below(2) == 0 { -size } else { size }, pick(&[0, 0, 2, 2, 3, 18, 20, 38, 39, 60]) as u16)
}

#[test]
fn the_path_in_128_bits_gives_the_digits_of_big_integers() {
    use std::hash::BuildHasher;
    let rng = base::env::Rng::new(60);
    let at = |(mantissa, scale): &(BigInt, u16), to: u16| mantissa * pow10_big((to - scale).into());
    // The same variant, mantissa and scale.
    let same = |found: Numeric, mantissa: BigInt, scale: u16| {
        assert_eq!(format!("{found:?}"), format!("{:?}", Numeric::from_parts(mantissa, scale)));
    };
    for _ in 0..5_000 {
        let (x, y) = (near_a_limit(&rng), near_a_limit(&rng));
        let (a, b) = (Numeric::from_parts(x.0.clone(), x.1), Numeric::from_parts(y.0.clone(), y.1));
        let scale = x.1.max(y.1);
        let (left, right) = (at(&x, scale), at(&y, scale));
        same(a.add(&b).unwrap(), &left + &right, scale);
        same(a.sub(&b).unwrap(), &left - &right, scale);
        same(a.mul(&b).unwrap(), &x.0 * &y.0, x.1 + y.1);
        if !b.is_zero() {
            same(a.rem(&b).unwrap(), &left % &right, scale);
        }
        assert_eq!(a.cmp(&b), left.cmp(&right), "{a} {b}");
        let padded = Numeric::from_parts(left.clone(), scale);
        assert_eq!(foldhash_state().hash_one(&a), foldhash_state().hash_one(&padded), "{a} {padded}");
        let mut sum = Sum::ZERO;
        [&a, &b, &a].into_iter().for_each(|term| sum.add(term).unwrap());
        same(sum.value(), &left * 2 + &right, scale);
    }
    let mut sum = Sum::ZERO;
    [Numeric::ONE, Numeric::Infinity, Numeric::ONE].iter().for_each(|term| sum.add(term).unwrap());
    assert_eq!(sum.value(), Numeric::Infinity);
}
