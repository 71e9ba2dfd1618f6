//! [`Answer`]: turns the Rust value that a function or a cast returns into a datum. [`crate::get`] does the reverse.

use smol_str::SmolStr;

use crate::datetime::Interval;
use crate::error::Result;
use crate::numeric::Numeric;
use crate::value::Datum;
use crate::value_limit::check_bytes;

/// The results that a function's body may have: a value, an `Option` of it (`None` is NULL), or a `Result` of these.
pub trait Answer {
    fn answer(self) -> Result<Datum>;
}

macro_rules! answers {
    ($($ty:ty: $value:ident => $datum:expr;)*) => { $(
        impl Answer for $ty {
            #[inline]
            fn answer(self) -> Result<Datum> {
                let $value = self;
                Ok($datum)
            }
        }
    )* };
}

answers! {
    bool: x => Datum::Bool(x);
    i16: x => Datum::Int2(x);
    i32: x => Datum::Int4(x);
    i64: x => Datum::Int8(x);
    f32: x => Datum::Float4(x);
    f64: x => Datum::Float8(x);
    Numeric: x => Datum::Numeric(x);
    Interval: x => Datum::Interval(x);
    String: x => { check_bytes(x.len())?; Datum::Text(SmolStr::from(x)) };
    SmolStr: x => Datum::Text(x);
    &str: x => Datum::Text(SmolStr::new(x));
    Vec<u8>: x => { check_bytes(x.len())?; Datum::Bytea(x.into()) };
    Datum: x => x;
}

impl<T: Answer> Answer for Option<T> {
    #[inline]
    fn answer(self) -> Result<Datum> {
        match self {
            Some(x) => x.answer(),
            None => Ok(Datum::Null),
        }
    }
}

impl<T: Answer> Answer for Result<T> {
    #[inline]
    fn answer(self) -> Result<Datum> {
        self?.answer()
    }
}
