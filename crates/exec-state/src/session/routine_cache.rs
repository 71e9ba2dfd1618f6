//! [`RoutineCache`]: the parsed bodies and the plans of the routines that a session has called.

use std::any::Any;
use std::sync::Arc;

use base::map::HashMap;
use catalog::{DescriptorId, RoutineDescriptor};
use datum::{ColumnType, Result, Type};
use parking_lot::Mutex;

use super::Invocation;

base::threshold! {
    /// The compiled routines that a session caches.
    ROUTINES_MAX: usize = 256, Count "cache.routines", drawn 1..=4;
    /// The texts of the compiled routines that a session caches. Each variant counts.
    TEXT_BYTES_MAX: usize = 4 << 20, Bytes "cache.routine_text_bytes", drawn 64..=(4 << 10);
    /// The compiled variants of one routine that a session caches.
    VARIANTS_MAX: usize = 64, Count "cache.routine_variants", drawn 1..=4;
}

/// What the languages have compiled for a session, by routine and kind of call.
#[derive(Default)]
pub struct RoutineCache(Mutex<HashMap<DescriptorId, Vec<Variant>>>);

/// What a language has made for calls of one kind.
struct Variant {
    routine: Arc<RoutineDescriptor>,
    types: Vec<Type>,
    result: Type,
    columns: Option<Vec<(String, ColumnType)>>,
    /// The table, its version, and the name of the trigger.
    trigger: Option<(DescriptorId, u64, String)>,
    semantics: datum::semantics::Semantics,
    collation: Option<datum::collation::Collation>,
    value: Arc<dyn Any + Send + Sync>,
}

impl Variant {
    fn serves(&self, call: &Invocation<'_>) -> bool {
        let trigger = call.trigger.map(|data| (data.table.id, data.table.version, &data.name));
        Arc::ptr_eq(&self.routine, &call.routine)
            && (self.semantics, self.collation) == (call.semantics, call.collation)
            && (&self.types, self.result, &self.columns) == (&call.types, call.result, &call.columns)
            && self.trigger.as_ref().map(|(table, version, name)| (*table, *version, name)) == trigger
    }
}

impl RoutineCache {
    /// The value for this call, which is made if there is none. That of a DO block is not kept.
    pub fn get<T: Any + Send + Sync>(
        &self,
        call: &Invocation<'_>,
        make: impl FnOnce() -> Result<T>,
    ) -> Result<Arc<T>> {
        let id = call.routine.id;
        let known = self.0.lock().get(&id).and_then(|variants| {
            let mut serving = variants.iter().filter(|variant| variant.serves(call));
            serving.find_map(|variant| variant.value.clone().downcast::<T>().ok())
        });
        if let Some(known) = known {
            return Ok(known);
        }
        let value = Arc::new(make()?);
        if id.0 == 0 {
            return Ok(value);
        }
        let mut all = self.0.lock();
        let text_bytes: usize = all.values().flatten().map(|variant| variant.routine.body.len()).sum();
        if all.len() >= ROUTINES_MAX.get() || text_bytes >= TEXT_BYTES_MAX.get() {
            all.clear();
        }
        let variants = all.entry(id).or_default();
        let is_full = variants.len() >= VARIANTS_MAX.get();
        variants.retain(|variant| !is_full && Arc::ptr_eq(&variant.routine, &call.routine));
        variants.push(Variant {
            routine: call.routine.clone(),
            types: call.types.clone(),
            result: call.result,
            columns: call.columns.clone(),
            trigger: call.trigger.map(|data| (data.table.id, data.table.version, data.name.clone())),
            semantics: call.semantics,
            collation: call.collation,
            value: value.clone(),
        });
        Ok(value)
    }
}
