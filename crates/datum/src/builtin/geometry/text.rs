//! The text formats of the geometric types.

use super::{EPSILON, Point, Shape, box_of};
use crate::Type;
use crate::builtin::{Builtin, is_space};
use crate::error::{Error, Result, sqlstate};
use crate::settings::FormatSettings;
use crate::text::{invalid_syntax, parse_f64, write_f64};

struct Reader<'t> {
    all: &'t str,
    rest: &'t str,
    ty: Builtin,
}

impl Reader<'_> {
    fn error(&self) -> Error {
        invalid_syntax(&Type::Builtin(self.ty).to_string(), self.all)
    }

    fn eat(&mut self, c: char) -> bool {
        self.rest = self.rest.trim_start_matches(is_space);
        self.rest.strip_prefix(c).map(|after| self.rest = after).is_some()
    }

    fn expect(&mut self, c: char) -> Result<()> {
        if self.eat(c) { Ok(()) } else { Err(self.error()) }
    }

    fn number(&mut self) -> Result<f64> {
        let start = self.rest.trim_start_matches(is_space);
        self.rest =
            start.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.'));
        parse_f64(&start[..start.len() - self.rest.len()]).map_err(|error| {
            if error.code() == sqlstate::NUMERIC_VALUE_OUT_OF_RANGE { error } else { self.error() }
        })
    }

    fn point(&mut self) -> Result<Point> {
        let enclosed = self.eat('(');
        let x = self.number()?;
        self.expect(',')?;
        let y = self.number()?;
        if enclosed {
            self.expect(')')?;
        }
        Ok(Point { x, y })
    }

    /// Takes a parenthesis that encloses the whole value, and not only its first point.
    fn eat_outer(&mut self) -> bool {
        let Some(inside) = self.rest.trim_start_matches(is_space).strip_prefix('(') else { return false };
        let is_only = !inside.contains('(')
            && inside.find(')') == Some(inside.trim_end_matches(is_space).len().max(1) - 1);
        (is_only || inside.trim_start_matches(is_space).starts_with('(')) && self.eat('(')
    }

    /// The points, and whether they are in square brackets.
    fn points(&mut self) -> Result<(Vec<Point>, bool)> {
        let open = !matches!(self.ty, Builtin::Box | Builtin::Polygon) && self.eat('[');
        let enclosed = !open && self.eat_outer();
        let mut points = vec![self.point()?];
        while self.eat(',') {
            points.push(self.point()?);
        }
        if open || enclosed {
            self.expect(if open { ']' } else { ')' })?;
        }
        Ok((points, open))
    }

    fn pair(&mut self) -> Result<(Point, Point)> {
        match self.points()?.0[..] {
            [a, b] => Ok((a, b)),
            _ => Err(self.error()),
        }
    }

    fn circle(&mut self) -> Result<Shape> {
        let enclosed = self.eat('<') || self.eat_outer();
        let center = self.point()?;
        self.eat(',');
        let radius = self.number()?;
        let is_closed = !enclosed || self.eat('>') || self.eat(')');
        if radius < 0.0 || !is_closed { Err(self.error()) } else { Ok(Shape::Circle(center, radius)) }
    }

    fn line(&mut self) -> Result<Shape> {
        if !self.eat('{') {
            let (a, b) = self.pair()?;
            return super::measures::line_through(a, b, sqlstate::INVALID_TEXT_REPRESENTATION);
        }
        let mut factors = [0.0; 3];
        for (factor, after) in factors.iter_mut().zip([',', ',', '}']) {
            *factor = self.number()?;
            self.expect(after)?;
        }
        if factors[0].abs() <= EPSILON && factors[1].abs() <= EPSILON {
            let message = "invalid line specification: A and B cannot both be zero";
            return Err(Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, message));
        }
        Ok(Shape::Line(factors))
    }
}

/// Reads a value of the type.
pub(super) fn parse(text: &str, ty: Builtin) -> Result<Shape> {
    let mut reader = Reader { all: text, rest: text, ty };
    let shape = match ty {
        Builtin::Point => Shape::Point(reader.point()?),
        Builtin::Lseg => reader.pair().map(|(a, b)| Shape::Segment(a, b))?,
        Builtin::Box => reader.pair().map(|(a, b)| box_of(a, b))?,
        Builtin::Path => reader.points().map(|(points, open)| Shape::Path(points, !open))?,
        Builtin::Polygon => Shape::Polygon(reader.points()?.0),
        Builtin::Circle => reader.circle()?,
        _ => reader.line()?,
    };
    if reader.rest.chars().all(is_space) { Ok(shape) } else { Err(reader.error()) }
}

/// Appends the text of a value.
pub(super) fn write(shape: &Shape, settings: &FormatSettings, out: &mut Vec<u8>) {
    let number = |value: f64| {
        let mut text = Vec::new();
        write_f64(value, settings.extra_float_digits, &mut text);
        String::from_utf8_lossy(&text).into_owned()
    };
    let list = |points: &[Point]| {
        points.iter().map(|p| format!("({},{})", number(p.x), number(p.y))).collect::<Vec<_>>().join(",")
    };
    let text = match shape {
        Shape::Point(p) => list(&[*p]),
        Shape::Segment(a, b) => format!("[{}]", list(&[*a, *b])),
        Shape::Box(a, b) => list(&[*a, *b]),
        Shape::Path(points, false) => format!("[{}]", list(points)),
        Shape::Path(points, true) | Shape::Polygon(points) => format!("({})", list(points)),
        Shape::Circle(center, radius) => format!("<{},{}>", list(&[*center]), number(*radius)),
        Shape::Line(factors) => format!("{{{}}}", factors.map(number).join(",")),
    };
    out.extend_from_slice(text.as_bytes());
}
