//! What a plan that is kept must know about quoted literals: whether their values last, and how to read others in
//! their place.

use datum::builtin::{Builtin, range};
use datum::{ColumnType, Datum, FormatSettings, Result, Type, cast};

use super::Binder;

/// A parameter that has got its type from its place, as a quoted literal does.
#[derive(Clone, Copy, Debug)]
pub struct InferredParam {
    /// Its number, from 0.
    pub index: u32,
    /// The type that the place asks for.
    pub ty: ColumnType,
    /// A cast has named the type, so a value that exceeds the modifier is cut.
    pub explicit: bool,
}

impl InferredParam {
    /// Whether the binder needs no catalog for a literal in this place.
    pub fn takes_literals(&self) -> bool {
        !any_part(self.ty.ty, &|ty| ty.is_object() || ty.is_row() || ty == Type::Void)
            && !datum::text::objects::reads_names(self.ty.ty)
    }

    /// The value that the binder would give to a literal in this place.
    ///
    /// # Errors
    /// If the binder would refuse it.
    pub fn read(&self, text: &str, settings: &FormatSettings) -> Result<Datum> {
        let plain = read_literal(text, self.ty, settings)?;
        if self.ty.typmod >= 0 { cast::apply_typmod(plain, self.ty, self.explicit) } else { Ok(plain) }
    }
}

impl Binder<'_> {
    /// Tells the session if the same literal can have another value in a later transaction (PC3).
    pub(super) fn note_if_momentary(&self, text: &str, ty: Type) {
        // A time without an offset gets that of today. A session forgets the numbers of its ctids.
        let is_momentary = any_part(ty, &|ty| matches!(ty, Type::TimeTz | Type::Builtin(Builtin::Tid)))
            || has_times(ty) && is_relative(text);
        if is_momentary {
            self.ctx.session.note_momentary_value();
        }
    }
}

/// The value of a literal, before its modifier is applied.
pub(super) fn read_literal(text: &str, to: ColumnType, settings: &FormatSettings) -> Result<Datum> {
    // The fields of the interval type give the unit of a number without a unit.
    let read = if to.ty == Type::Interval { to } else { ColumnType::plain(to.ty) };
    datum::text::from_text(text, read, settings)
}

/// Whether the input of a type depends on the settings for dates and times.
pub(super) fn has_times(ty: Type) -> bool {
    use Type::{Date, Interval, Time, TimeTz, Timestamp, TimestampTz};
    any_part(ty, &|ty| matches!(ty, Date | Time | TimeTz | Timestamp | TimestampTz | Interval))
}

/// Whether the text of a date or a time may refer to the present. In an array or a row, any letter can be escaped.
pub(super) fn is_relative(text: &str) -> bool {
    let lower = text.replace(['\\', '"'], "").to_ascii_lowercase();
    ["now", "today", "tomorrow", "yesterday"].iter().any(|word| lower.contains(word))
}

fn any_part(ty: Type, is_it: &dyn Fn(Type) -> bool) -> bool {
    is_it(ty)
        || match ty {
            Type::Array(element) => any_part(*element, is_it),
            Type::Composite(found) => found.fields().iter().any(|field| any_part(field.ty.ty, is_it)),
            _ => range::family(ty).is_some_and(|family| any_part(family.element, is_it)),
        }
}
