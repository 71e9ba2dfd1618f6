//! The stored format of functions and procedures.

use datum::Result;
use datum::volatility::Volatility;

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::*;

fn unknown(what: &str, tag: impl std::fmt::Display) -> datum::Error {
    corrupt(format!("descriptor has unknown {what} {tag}"))
}

impl Writer {
    pub fn routine(&mut self, d: &RoutineDescriptor) {
        for id in [d.id, d.database, d.schema] {
            self.id(id);
        }
        self.text(&d.name);
        self.text(&d.owner);
        self.byte(match d.kind {
            RoutineKind::Function => b'f',
            RoutineKind::Procedure => b'p',
            RoutineKind::Aggregate => b'a',
        });
        self.text(d.language.name());
        self.list(&d.params, |w, param| {
            w.text(&param.name);
            w.byte(param.mode.letter());
            w.routine_type(param.ty);
            w.option(param.default.as_ref(), |w, text| w.text(text));
        });
        self.routine_type(d.returns);
        self.flag(d.set);
        self.text(&d.body);
        self.flag(d.has_standard_body);
        self.list(&d.depends_on, |w, id| w.id(*id));
        self.byte(match d.volatility {
            Volatility::Immutable => b'i',
            Volatility::Stable => b's',
            Volatility::Volatile => b'v',
        });
        for flag in [d.strict, d.security_definer, d.leakproof] {
            self.flag(flag);
        }
        self.byte(d.parallel);
        self.float(f64::from(d.cost));
        self.float(f64::from(d.rows));
        self.pairs(&d.settings);
        self.option(d.aggregate.as_ref(), |w, aggregate| {
            let function = |w: &mut Writer, function: &SupportFunction| {
                w.uint(u64::from(function.oid));
                w.text(&function.name);
            };
            w.routine_type(aggregate.state);
            w.option(aggregate.initial.as_ref(), |w, text| w.text(text));
            function(w, &aggregate.transition);
            w.option(aggregate.finish.as_ref(), function);
            w.flag(aggregate.finish_extra);
        });
    }

    /// The OID of a pseudo-type, or zero and a type.
    pub fn routine_type(&mut self, ty: RoutineType) {
        match ty {
            RoutineType::Exact(ty) => {
                self.uint(0);
                self.column_type(ty);
            }
            pseudo => self.uint(u64::from(pseudo.oid())),
        }
    }
}

impl Reader<'_> {
    pub fn routine(&mut self) -> Result<RoutineDescriptor> {
        Ok(RoutineDescriptor {
            id: self.id()?,
            database: self.id()?,
            schema: self.id()?,
            name: self.text()?,
            owner: self.text()?,
            kind: match self.byte()? {
                b'f' => RoutineKind::Function,
                b'p' => RoutineKind::Procedure,
                b'a' => RoutineKind::Aggregate,
                other => return Err(unknown("routine kind", other)),
            },
            language: {
                let name = self.text()?;
                Language::named(&name).ok_or_else(|| unknown("language", name))?
            },
            params: self.list(|r| r.parameter())?,
            returns: self.routine_type()?,
            set: self.flag()?,
            body: self.text()?,
            has_standard_body: self.flag()?,
            depends_on: self.list(|r| r.id())?,
            volatility: match self.byte()? {
                b'i' => Volatility::Immutable,
                b's' => Volatility::Stable,
                b'v' => Volatility::Volatile,
                other => return Err(unknown("volatility", other)),
            },
            strict: self.flag()?,
            security_definer: self.flag()?,
            leakproof: self.flag()?,
            parallel: self.byte()?,
            cost: self.float()? as f32,
            rows: self.float()? as f32,
            settings: self.pairs()?,
            aggregate: self.option(|r| r.aggregate())?,
        })
    }

    fn aggregate(&mut self) -> Result<Aggregate> {
        Ok(Aggregate {
            state: self.routine_type()?,
            initial: self.option(|r| r.text())?,
            transition: self.support_function()?,
            finish: self.option(|r| r.support_function())?,
            finish_extra: self.flag()?,
        })
    }

    fn support_function(&mut self) -> Result<SupportFunction> {
        Ok(SupportFunction { oid: self.small()?, name: self.text()? })
    }

    fn parameter(&mut self) -> Result<Parameter> {
        let (name, letter) = (self.text()?, self.byte()?);
        let mode = Mode::LETTERS.iter().find(|(_, known)| *known == letter);
        let mode = mode.ok_or_else(|| unknown("parameter mode", letter))?.0;
        Ok(Parameter { name, mode, ty: self.routine_type()?, default: self.option(|r| r.text())? })
    }

    pub fn routine_type(&mut self) -> Result<RoutineType> {
        match self.small()? {
            0 => Ok(RoutineType::Exact(self.column_type()?)),
            oid => {
                let mut pseudo = RoutineType::PSEUDO.iter().map(|(ty, _)| *ty);
                pseudo.find(|ty| ty.oid() == oid).ok_or_else(|| unknown("type", oid))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use datum::Type;

    use super::super::{decode, encode};
    use super::*;

    #[test]
    fn a_routine_round_trips_and_a_part_of_it_is_rejected() {
        let param = |name: &str, mode, ty| Parameter { name: name.to_owned(), mode, ty, default: None };
        let routine = RoutineDescriptor {
            params: vec![
                Parameter {
                    default: Some("1".into()),
                    ..param("a", Mode::InOut, RoutineType::of(Type::Int4))
                },
                param("", Mode::Variadic, RoutineType::Polymorphic(Polymorphic::Array)),
            ],
            has_standard_body: true,
            depends_on: vec![DescriptorId(20_000)],
            settings: vec![("search_path".into(), "app".into())],
            security_definer: true,
            ..RoutineDescriptor::new("f", Language::Sql, "RETURN a")
        };
        let bytes = encode(&Descriptor::Routine(routine.clone().into())).unwrap();
        assert!(matches!(decode(&bytes), Ok(Descriptor::Routine(back)) if *back == routine));
        assert!((0..bytes.len()).all(|end| decode(&bytes[..end]).is_err()));
    }
}
