//! earth, the type of the extension earthdistance: a [`Cube`] that is a point on the surface of the Earth.
//!
//! SQL sees a domain over cube. Only users' domains have descriptors, so it is a type of its own with the bytes of cube,
//! and with an implicit cast in each direction.

use super::{Cube, Metric, send, text};
use crate::builtin::{Builtin, Cast, Definition, Order, facts};
use crate::cast::CastContext::Implicit;
use crate::error::{Error, Result, sqlstate};
use crate::get;
use crate::types::{Type, TypeFacts};
use crate::value::Datum;

/// The type earth.
pub const TYPE: Type = Type::Builtin(Builtin::Earth);
/// The radius of the sphere, in metres.
pub const RADIUS: f64 = 6_378_168.0;
/// A point may be less than this part of the radius above or below the surface.
const TOLERANCE: f64 = 1e-6;

const FUNCTIONS: [&str; 4] = ["domain_in", "cube_out", "domain_recv", "cube_send"];

pub(crate) static EARTH: Definition = Definition {
    order: Order::Keyed,
    casts: &[
        Cast {
            from: TYPE,
            to: super::TYPE,
            context: Implicit,
            convert: |earth, _, _| Ok(Builtin::Cube.value(get::packed(earth)?)),
        },
        Cast {
            from: super::TYPE,
            to: TYPE,
            context: Implicit,
            convert: |cube, _, _| value(&Cube::of(cube)?),
        },
    ],
    ..Definition::new(
        TypeFacts {
            align: 'd',
            storage: 'p',
            ..facts(Builtin::Earth, "earth", 15_698, 15_699, 'U', FUNCTIONS)
        },
        |text, _| checked(&text::parse(text)?),
        text::write,
        |bytes| checked(&Cube::received(bytes)?),
        send,
    )
};

/// A cube as a value of earth. 23514 if it is no point on the surface.
pub fn value(cube: &Cube) -> Result<Datum> {
    checked(cube).map(|bytes| Builtin::Earth.value(bytes))
}

/// cube for earth, and any other type itself.
pub fn base_of(ty: Type) -> Type {
    if ty == TYPE { super::TYPE } else { ty }
}

fn checked(cube: &Cube) -> Result<Vec<u8>> {
    let height = Metric::Euclidean.between(cube, &Cube::point([0.0])) / RADIUS - 1.0;
    let checks = [
        ("not_3d", cube.dimensions() <= 3),
        ("not_point", cube.is_point()),
        ("on_surface", height.abs() < TOLERANCE),
    ];
    let Some((check, _)) = checks.into_iter().find(|(_, holds)| !holds) else { return Ok(cube.bytes()) };
    let message = format!("value for domain earth violates check constraint \"{check}\"");
    let mut error = Error::new(sqlstate::CHECK_VIOLATION, message).constraint(check);
    error.fields_mut().data_type = Some("earth".to_owned());
    Err(error)
}
