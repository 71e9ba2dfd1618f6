//! Syntax trees of expressions as text, in the ways of PostgreSQL's `ruleutils.c`: in full every operator has its
//! parentheses; pretty, only those that must be.

use smol_str::SmolStr;
use sql_parser::ast::*;
use sql_parser::stack::with_stack;

use super::{Style, quote_identifier, quote_string};

/// What an expression is a part of: on this it depends whether it needs parentheses when printed prettily.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Parent<'a> {
    /// A construct with its own brackets or commas.
    None,
    /// An operator; whether it is the left side.
    Operator(&'a str, bool),
    /// AND
    And,
    /// OR
    Or,
    /// NOT
    Not,
    /// A subscript.
    Subscript,
    /// A field selection.
    Field,
    /// IS NULL, ANY, a cast, COLLATE: whatever is not simple needs parentheses.
    Other,
}

pub(super) struct Printer<'a> {
    pub(super) style: Style<'a>,
    pub(super) out: String,
    pub(super) level: i32,
    /// The tree contains a node that cannot be printed.
    pub(super) gave_up: bool,
}

/// PostgreSQL's PRETTYINDENT_VAR.
const CASE_INDENT: i32 = 4;
const INDENT_LIMIT: i32 = 40;

/// `-5` as one constant, and its type. Shown bare, what stands behind it (a cast, a subscript) would bind tighter
/// than its sign.
fn negative_number(expr: &Expr) -> Option<(&SmolStr, &'static str)> {
    match &expr.kind {
        ExprKind::Integer(digits) if digits.starts_with('-') => Some((
            digits,
            match digits.parse::<i64>() {
                Ok(number) if i32::try_from(number).is_ok() => "integer",
                Ok(_) => "bigint",
                Err(_) => "numeric",
            },
        )),
        ExprKind::Decimal(digits) if digits.starts_with('-') => Some((digits, "numeric")),
        _ => None,
    }
}

/// Whether it is printed as `name(…)`: index keys that are need no parentheses.
pub(super) fn looks_like_a_call(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Function(call) => {
            !is_at_time_zone(call)
                && call.json.as_ref().is_none_or(|syntax| !syntax.clauses.form.name().is_empty())
        }
        ExprKind::Coalesce(_) | ExprKind::MinMax(..) | ExprKind::NullIf(..) | ExprKind::SqlValue(..) => true,
        _ => false,
    }
}

/// `CURRENT_DATE`, `LOCALTIME(3)` and their relatives.
pub fn sql_value(value: sql_parser::ast::SqlValue, precision: Option<i32>) -> String {
    use sql_parser::ast::SqlValue;
    let word = match value {
        SqlValue::CurrentDate => "CURRENT_DATE",
        SqlValue::CurrentTime => "CURRENT_TIME",
        SqlValue::CurrentTimestamp => "CURRENT_TIMESTAMP",
        SqlValue::LocalTime => "LOCALTIME",
        SqlValue::LocalTimestamp => "LOCALTIMESTAMP",
        SqlValue::CurrentUser => "CURRENT_USER",
        SqlValue::CurrentRole => "CURRENT_ROLE",
        SqlValue::User => "USER",
        SqlValue::SessionUser => "SESSION_USER",
        SqlValue::CurrentCatalog => "CURRENT_CATALOG",
        SqlValue::CurrentSchema => "CURRENT_SCHEMA",
    };
    precision.map_or_else(|| word.to_owned(), |precision| format!("{word}({precision})"))
}

fn is_built_in(call: &FunctionCall) -> bool {
    matches!(call.name.as_slice(), [schema, _] if schema.text == "pg_catalog")
}

fn is_at_time_zone(call: &FunctionCall) -> bool {
    (call.args.len() == 2 || is_built_in(call)) && call.name.last().is_some_and(|name| &**name == "timezone")
}

fn is_textual(ty: &TypeName) -> bool {
    let known = ty.name.last().and_then(|name| datum::Type::from_name(name));
    !ty.array && known.is_some_and(datum::Type::is_textual)
}

fn symbol_of(expr: &Expr) -> Option<&str> {
    match &expr.kind {
        ExprKind::Binary(op, ..) => Some(&op.symbol),
        _ => None,
    }
}

fn priority(symbol: &str) -> Option<u8> {
    match symbol.as_bytes().first()? {
        b'+' | b'-' => Some(1),
        b'*' | b'/' | b'%' => Some(2),
        _ => None,
    }
}

/// `isSimpleNode`: whether it needs no parentheses within this parent, printed prettily.
fn is_simple(expr: &Expr, parent: Parent<'_>) -> bool {
    use ExprKind::*;
    match &expr.kind {
        Field(..) => parent != Parent::Field,
        Binary(..) | Unary(..) | Like { .. } => match parent {
            Parent::Operator(outer, left) => {
                let inner = symbol_of(expr).and_then(priority);
                match (inner, priority(outer)) {
                    (Some(inner), Some(outer)) if inner == outer => left,
                    (Some(inner), Some(outer)) => inner > outer,
                    _ => false,
                }
            }
            Parent::And | Parent::Or | Parent::Not | Parent::Subscript | Parent::None => true,
            Parent::Field | Parent::Other => false,
        },
        IsNull(..)
        | IsTruth(..)
        | IsDistinct(_, _, false)
        | Exists(_)
        | Subquery(_)
        | InQuery(..)
        | ArrayQuery(_) => {
            matches!(parent, Parent::And | Parent::Or | Parent::Not | Parent::Subscript | Parent::None)
        }
        And(_) | Between { negated: false, symmetric: false, .. } | Not(_) | IsDistinct(_, _, true) => {
            matches!(parent, Parent::And | Parent::Or | Parent::Subscript | Parent::None)
        }
        Or(_) | Between { .. } => matches!(parent, Parent::Or | Parent::Subscript | Parent::None),
        InList(..) | AnyAll { .. } | Collate(..) => parent == Parent::None,
        // Between strings and others by their text formats: as simple as what is cast.
        Cast(inner, ty) if is_textual(ty) => is_simple(inner, Parent::Other),
        _ => true,
    }
}

impl<'a> Printer<'a> {
    pub(super) fn new(style: Style<'a>) -> Printer<'a> {
        Printer { style, out: String::new(), level: 0, gave_up: false }
    }

    pub(super) fn done(self) -> String {
        self.out
    }

    pub(super) fn push(&mut self, text: &str) {
        self.out.push_str(text);
    }

    pub(super) fn name(&mut self, name: &str) {
        self.out.push_str(&quote_identifier(name));
    }

    pub(super) fn qname(&mut self, name: &[Name]) {
        // Objects of pg_catalog are found without saying so.
        let name = match name {
            [schema, rest @ ..] if &**schema == "pg_catalog" && !rest.is_empty() => rest,
            all => all,
        };
        for (i, part) in name.iter().enumerate() {
            if i > 0 {
                self.push(".");
            }
            self.name(part);
        }
    }

    /// `appendContextKeyword`: on a line of its own where lines are broken.
    pub(super) fn keyword(&mut self, word: &str, before: i32, after: i32, plus: i32) {
        if !self.style.indent {
            return self.push(word);
        }
        self.level += before;
        self.out.truncate(self.out.trim_end_matches(' ').len());
        self.out.push('\n');
        let level = self.level.max(0);
        let indent = if level < INDENT_LIMIT {
            level
        } else {
            (INDENT_LIMIT + (level - INDENT_LIMIT) / 4) % INDENT_LIMIT
        };
        self.out.extend(std::iter::repeat_n(' ', usize::try_from(indent + plus).unwrap_or(0)));
        self.out.push_str(word);
        self.level = (self.level + after).max(0);
    }

    pub(super) fn list(&mut self, items: &[Expr]) {
        for (i, item) in items.iter().enumerate() {
            if i > 0 {
                self.push(", ");
            }
            self.expr(item, Parent::None);
        }
    }

    /// A part that gets parentheses of its own where pretty printing needs them (in full it has them anyway).
    pub(super) fn part(&mut self, expr: &Expr, parent: Parent<'_>) {
        let parens = self.style.pretty && !is_simple(expr, parent);
        if parens {
            self.push("(");
        }
        self.expr(expr, parent);
        if parens {
            self.push(")");
        }
    }

    fn open(&mut self) {
        if !self.style.pretty {
            self.push("(");
        }
    }

    fn close(&mut self) {
        if !self.style.pretty {
            self.push(")");
        }
    }

    fn infix(&mut self, left: &Expr, symbol: &str, right: &Expr) {
        self.open();
        self.part(left, Parent::Operator(symbol, true));
        self.push(&format!(" {symbol} "));
        self.part(right, Parent::Operator(symbol, false));
        self.close();
    }

    /// The schema of an extension, if it has to be shown.
    fn extension_schema(&self, extension: &datum::extensions::Extension) -> Option<String> {
        self.style.names?.extension_schema(extension)
    }

    fn extension_member(&mut self, extension: &datum::extensions::Extension, name: &str) {
        if let Some(schema) = self.extension_schema(extension) {
            self.push(&format!("{schema}."));
        }
        self.name(name);
    }

    /// An operator, with its schema unless that is pg_catalog.
    fn operator(&self, op: &sql_parser::ast::OpName) -> String {
        let written = op.schema.as_deref().filter(|schema| *schema != "pg_catalog");
        let schema = match written.and_then(datum::extensions::with_qualifier) {
            Some(extension) => self.extension_schema(extension),
            None => written.map(super::quote_identifier),
        };
        schema.map_or_else(|| op.symbol.to_string(), |schema| format!("OPERATOR({schema}.{})", op.symbol))
    }

    fn junction(&mut self, parts: &[Expr], word: &str, parent: Parent<'_>) {
        self.open();
        for (i, part) in parts.iter().enumerate() {
            if i > 0 {
                self.push(word);
            }
            self.part(part, parent);
        }
        self.close();
    }

    fn call(&mut self, name: &str, args: &[Expr]) {
        self.push(name);
        self.push("(");
        self.list(args);
        self.push(")");
    }

    pub(super) fn expr(&mut self, expr: &Expr, parent: Parent<'_>) {
        with_stack(|| self.expr_here(expr, parent));
    }

    fn expr_here(&mut self, expr: &Expr, _: Parent<'_>) {
        use ExprKind::*;
        if let Some((digits, ty)) = negative_number(expr) {
            return self.push(&format!("'{digits}'::{ty}"));
        }
        match &expr.kind {
            Column(name) => {
                for (i, part) in name.iter().enumerate() {
                    if i > 0 {
                        self.push(".");
                    }
                    self.name(part);
                }
            }
            Star(name) => {
                if !name.is_empty() {
                    self.qname(name);
                    self.push(".");
                }
                self.push("*");
            }
            Null => self.push("NULL"),
            Bool(b) => self.push(if *b { "true" } else { "false" }),
            Integer(digits) | Decimal(digits) => self.push(digits),
            String(text) => self.push(&quote_string(text)),
            Bits(bits) => self.push(&format!("'{bits}'::\"bit\"")),
            Param(n) => self.push(&format!("${n}")),
            // Only earlier releases have stored this form, in which it has no type.
            Cast(inner, _) if expr.national_string().is_some() => self.expr(inner, Parent::None),
            Cast(inner, ty) => self.cast(inner, ty),
            Unary(op, inner) => {
                self.open();
                self.push(&format!("{} ", self.operator(op)));
                self.part(inner, Parent::Operator("", false));
                self.close();
            }
            Binary(op, left, right) => self.infix(left, &self.operator(op), right),
            And(parts) => self.junction(parts, " AND ", Parent::And),
            Or(parts) => self.junction(parts, " OR ", Parent::Or),
            Not(inner) => {
                self.open();
                self.push("NOT ");
                self.part(inner, Parent::Not);
                self.close();
            }
            IsNull(inner, not) => self.postfix(inner, if *not { " IS NOT NULL" } else { " IS NULL" }),
            IsTruth(inner, truth, not) => {
                let word = match truth {
                    Truth::True => "TRUE",
                    Truth::False => "FALSE",
                    Truth::Unknown => "UNKNOWN",
                };
                self.postfix(inner, &format!(" IS {}{word}", if *not { "NOT " } else { "" }));
            }
            IsDistinct(left, right, not) => {
                if *not {
                    self.open();
                    self.push("NOT ");
                }
                self.infix(left, "IS DISTINCT FROM", right);
                if *not {
                    self.close();
                }
            }
            Between { expr, low, high, negated, symmetric } => {
                self.between(expr, low, high, *negated, *symmetric)
            }
            Like { kind, expr, pattern, escape, negated } => {
                let symbol = match (kind, negated) {
                    (LikeKind::Like, false) => "~~",
                    (LikeKind::Like, true) => "!~~",
                    (LikeKind::ILike, false) => "~~*",
                    (LikeKind::ILike, true) => "!~~*",
                    (LikeKind::Similar, _) => "SIMILAR TO",
                };
                if escape.is_none() && *kind != LikeKind::Similar {
                    return self.infix(expr, symbol, pattern);
                }
                self.push("(");
                self.part(expr, Parent::Other);
                self.push(if *negated { " NOT" } else { "" });
                self.push(match kind {
                    LikeKind::Like => " LIKE ",
                    LikeKind::ILike => " ILIKE ",
                    LikeKind::Similar => " SIMILAR TO ",
                });
                self.part(pattern, Parent::Other);
                if let Some(escape) = escape {
                    self.push(" ESCAPE ");
                    self.part(escape, Parent::Other);
                }
                self.push(")");
            }
            InList(left, items, not) => {
                self.open();
                self.part(left, Parent::Other);
                self.push(if *not { " <> ALL (ARRAY[" } else { " = ANY (ARRAY[" });
                self.list(items);
                self.push("])");
                self.close();
            }
            InQuery(left, query, not) => {
                if *not {
                    self.push("(NOT ");
                }
                self.push("(");
                self.expr(left, Parent::None);
                self.push(" IN (");
                self.subquery(query);
                self.push(if *not { ")))" } else { "))" });
            }
            AnyAll { left, op, all, right } => {
                self.open();
                self.part(left, Parent::Other);
                self.push(&format!(" {} {} (", self.operator(op), if *all { "ALL" } else { "ANY" }));
                match right {
                    AnyRight::Array(array) => self.part(array, Parent::Other),
                    AnyRight::Query(query) => self.subquery(query),
                }
                self.push(")");
                self.close();
            }
            Exists(query) => {
                self.push("(EXISTS (");
                self.subquery(query);
                self.push("))");
            }
            Subquery(query) => {
                self.push("(");
                self.subquery(query);
                self.push(")");
            }
            ArrayQuery(query) => {
                self.push("ARRAY(");
                self.subquery(query);
                self.push(")");
            }
            Array(items) => {
                self.push("ARRAY[");
                self.list(items);
                self.push("]");
            }
            Row(items) => self.call("ROW", items),
            Case { operand, whens, otherwise } => self.case(operand.as_deref(), whens, otherwise.as_deref()),
            Function(call) => self.function(call),
            Coalesce(items) => self.call("COALESCE", items),
            MinMax(greatest, items) => self.call(if *greatest { "GREATEST" } else { "LEAST" }, items),
            NullIf(a, b) => {
                self.push("NULLIF(");
                self.expr(a, Parent::None);
                self.push(", ");
                self.expr(b, Parent::None);
                self.push(")");
            }
            Subscript(array, subscripts) => {
                let bare = matches!(array.kind, Column(_));
                self.push(if bare { "" } else { "(" });
                self.expr(array, Parent::Subscript);
                self.push(if bare { "" } else { ")" });
                for subscript in subscripts {
                    self.subscript(subscript);
                }
            }
            Field(inner, name) => {
                self.push("(");
                self.expr(inner, Parent::Field);
                self.push(").");
                self.name(name);
            }
            FieldStar(inner) => {
                self.push("(");
                self.expr(inner, Parent::Field);
                self.push(").*");
            }
            Collate(inner, name) => {
                self.open();
                self.part(inner, Parent::Other);
                self.push(" COLLATE ");
                let stored = super::stored_id(name);
                match stored.and_then(|id| self.style.names?.collation(id)) {
                    Some(shown) => self.push(&shown),
                    None => self.qname(name),
                }
                self.close();
            }
            SqlValue(value, precision) => self.push(&sql_value(*value, *precision)),
            Grouping(items) => self.call("GROUPING", items),
            Default => self.push("DEFAULT"),
            CurrentOf(_) | Bound(_) | AssignPart(..) => self.gave_up = true,
        }
    }

    fn postfix(&mut self, inner: &Expr, words: &str) {
        self.open();
        self.part(inner, Parent::Other);
        self.push(words);
        self.close();
    }

    fn between(&mut self, expr: &Expr, low: &Expr, high: &Expr, negated: bool, symmetric: bool) {
        if symmetric {
            self.push("(");
            self.part(expr, Parent::Other);
            self.push(if negated { " NOT BETWEEN SYMMETRIC " } else { " BETWEEN SYMMETRIC " });
            self.part(low, Parent::Other);
            self.push(" AND ");
            self.part(high, Parent::Other);
            return self.push(")");
        }
        let (first, word, second) = if negated { ("<", " OR ", ">") } else { (">=", " AND ", "<=") };
        self.open();
        self.infix(expr, first, low);
        self.push(word);
        self.infix(expr, second, high);
        self.close();
    }

    fn cast(&mut self, inner: &Expr, ty: &TypeName) {
        match &inner.kind {
            ExprKind::String(text) => {
                let named = self.style.names.filter(|_| !ty.array).and_then(|names| {
                    match ty.name.last()?.text.as_str() {
                        "regclass" => names.relation(text),
                        "regconfig" => names.search_object(datum::Type::RegConfig, text),
                        "regdictionary" => names.search_object(datum::Type::RegDictionary, text),
                        _ => None,
                    }
                });
                self.push(&quote_string(named.as_deref().unwrap_or(text)));
            }
            ExprKind::Null => self.push("NULL"),
            ExprKind::Array(items) if items.is_empty() => self.push("ARRAY[]"),
            _ => {
                self.open();
                self.part(inner, Parent::Other);
                self.close();
            }
        }
        self.push("::");
        self.type_name(ty);
    }

    pub(super) fn type_name(&mut self, ty: &TypeName) {
        // The parser has turned `char` of the grammar into bpchar. This name is pg_catalog's own type "char".
        let find =
            |name: &str| if name == "char" { Some(datum::Type::Char) } else { datum::Type::from_name(name) };
        match ty.name.last().filter(|_| ty.name.len() <= 2).and_then(|name| find(name)) {
            Some(known) if ty.interval_fields < 0 => {
                let mut name = known.to_string();
                let numbers: Vec<std::string::String> = ty
                    .modifiers
                    .iter()
                    .map(|m| match &m.kind {
                        ExprKind::Integer(digits) => digits.to_string(),
                        _ => "?".to_owned(),
                    })
                    .collect();
                if known == datum::Type::Bpchar && numbers.is_empty() {
                    name = "bpchar".to_owned();
                }
                // Without quotes, `bit` means bit(1).
                if name == "bit" && numbers.is_empty() {
                    name = "\"bit\"".to_owned();
                }
                if !numbers.is_empty() {
                    let modifier = format!("({})", numbers.join(","));
                    // time(3) with time zone
                    match name.split_once(" with") {
                        Some((first, rest)) => name = format!("{first}{modifier} with{rest}"),
                        None => name.push_str(&modifier),
                    }
                }
                self.push(&name);
            }
            Some(known) => {
                self.push(
                    &datum::ColumnType::with_typmod(known, (ty.interval_fields << 16) | 0xffff).to_string(),
                );
            }
            None => {
                match self.style.names.and_then(|names| names.user_type(&ty.name)) {
                    Some(shown) => self.push(&shown),
                    None => match ty.name.as_slice() {
                        [name] if let Some(extension) = datum::extensions::of_type_named(name) => {
                            self.extension_member(extension, name)
                        }
                        name => self.qname(name),
                    },
                }
                if let [modifier] = ty.modifiers.as_slice()
                    && let ExprKind::Integer(digits) = &modifier.kind
                {
                    self.push(&format!("({digits})"));
                }
            }
        }
        if ty.array {
            self.push("[]");
        }
    }

    fn case(&mut self, operand: Option<&Expr>, whens: &[(Expr, Expr)], otherwise: Option<&Expr>) {
        self.keyword("CASE", 0, CASE_INDENT, 0);
        if let Some(operand) = operand {
            self.push(" ");
            self.expr(operand, Parent::None);
        }
        for (condition, result) in whens {
            self.space();
            self.keyword("WHEN ", 0, 0, 0);
            self.expr(condition, Parent::None);
            self.push(" THEN ");
            self.expr(result, Parent::None);
        }
        self.space();
        self.keyword("ELSE ", 0, 0, 0);
        match otherwise {
            Some(otherwise) => self.expr(otherwise, Parent::None),
            None => self.push("NULL"),
        }
        self.space();
        self.keyword("END", -CASE_INDENT, 0, 0);
    }

    fn space(&mut self) {
        if !self.style.indent {
            self.push(" ");
        }
    }

    fn subscript(&mut self, subscript: &sql_parser::ast::Subscript) {
        use sql_parser::ast::Subscript as S;
        self.push("[");
        match subscript {
            S::Index(index) => self.expr(index, Parent::None),
            S::Slice(lower, upper) => {
                if let Some(lower) = lower {
                    self.expr(lower, Parent::None);
                }
                self.push(":");
                if let Some(upper) = upper {
                    self.expr(upper, Parent::None);
                }
            }
        }
        self.push("]");
    }

    fn function(&mut self, call: &FunctionCall) {
        if self.json_call(call) {
            return self.after_arguments(call);
        }
        let name = call.name.last().map_or("", |name| name);
        match (name, call.args.as_slice()) {
            ("timezone", [zone, time]) if is_at_time_zone(call) => {
                self.push("(");
                self.part(&time.value, Parent::Other);
                self.push(" AT TIME ZONE ");
                self.part(&zone.value, Parent::Other);
                return self.push(")");
            }
            ("timezone", [time]) if is_built_in(call) => {
                self.push("(");
                self.part(&time.value, Parent::Other);
                return self.push(" AT LOCAL)");
            }
            ("system_user", []) if is_built_in(call) => return self.push("SYSTEM_USER"),
            ("extract", [field, from]) => {
                if let ExprKind::String(field) = &field.value.kind {
                    self.push("EXTRACT(");
                    self.name(field);
                    self.push(" FROM ");
                    self.expr(&from.value, Parent::None);
                    return self.push(")");
                }
            }
            (sql_eval::builtin::range::user::CONSTRUCTOR, [first, rest @ ..]) => {
                if let ExprKind::Cast(_, ty) = &first.value.kind {
                    self.type_name(ty);
                    self.push("(");
                    for (i, arg) in rest.iter().enumerate() {
                        self.push(if i > 0 { ", " } else { "" });
                        self.expr(&arg.value, Parent::None);
                    }
                    return self.push(")");
                }
            }
            _ => {}
        }
        let stored = super::stored_id(&call.name);
        let routine = stored.and_then(|id| self.style.names?.routine(id));
        match (&routine, call.name.as_slice()) {
            (Some((name, _)), _) => self.push(name),
            (None, [schema, name]) if let Some(extension) = datum::extensions::with_qualifier(schema) => {
                self.extension_member(extension, name);
            }
            // The parser gives both parts one position if it makes a call of SQL's own syntax.
            (None, [schema, name])
                if is_built_in(call)
                    && schema.pos != name.pos
                    && self.style.names.is_some_and(|names| names.has_routine(name)) =>
            {
                self.push("pg_catalog.");
                self.name(name);
            }
            // In quotes, `json_scalar(1)` would be the call of a function that PostgreSQL does not have.
            (None, [name]) => sql_eval::keywords::scope(false, || self.name(name)),
            (None, name) => self.qname(name),
        }
        let variadic = call.variadic || routine.is_some_and(|(_, variadic)| variadic);
        self.push("(");
        if call.distinct {
            self.push("DISTINCT ");
        }
        if call.star {
            self.push("*");
        }
        for (i, arg) in call.args.iter().enumerate() {
            if i > 0 {
                self.push(", ");
            }
            if variadic && i + 1 == call.args.len() {
                self.push("VARIADIC ");
            }
            if let Some(name) = &arg.name {
                self.name(name);
                self.push(" => ");
            }
            self.expr(&arg.value, Parent::None);
        }
        if !call.order_by.is_empty() {
            self.push(" ORDER BY ");
            self.order_by(&call.order_by);
        }
        self.push(")");
        self.after_arguments(call);
    }

    /// WITHIN GROUP, FILTER and OVER.
    fn after_arguments(&mut self, call: &FunctionCall) {
        if let Some(within) = &call.within_group {
            self.push(" WITHIN GROUP (ORDER BY ");
            self.order_by(within);
            self.push(")");
        }
        if let Some(filter) = &call.filter {
            self.push(" FILTER (WHERE ");
            self.expr(filter, Parent::None);
            self.push(")");
        }
        if let Some(over) = &call.over {
            self.push(" OVER ");
            self.window(over);
        }
    }

    pub(super) fn order_by(&mut self, items: &[OrderItem]) {
        for (i, item) in items.iter().enumerate() {
            if i > 0 {
                self.push(", ");
            }
            self.order_key(&item.expr);
            // USING names one of the two directions: there are no other orders.
            if item.desc {
                self.push(" DESC");
            }
            match item.nulls_first {
                Some(first) if first != item.desc => {
                    self.push(if first { " NULLS FIRST" } else { " NULLS LAST" });
                }
                _ => {}
            }
        }
    }

    /// Sort keys and group keys that are no plain columns have parentheses in PostgreSQL, unless they are calls.
    pub(super) fn order_key(&mut self, expr: &Expr) {
        use ExprKind::*;
        let bare = matches!(expr.kind, Column(_) | Integer(_)) && negative_number(expr).is_none()
            || looks_like_a_call(expr)
            || !self.style.pretty;
        self.push(if bare { "" } else { "(" });
        self.expr(expr, Parent::None);
        self.push(if bare { "" } else { ")" });
    }
}
