//! In-memory values that an application attaches to a session, one of each type.

use std::any::Any;
use std::fmt;

use parking_lot::Mutex;

/// At most one value of each type. There are few, so a list is smaller than a map, and as fast.
#[derive(Default)]
pub struct Extensions(Mutex<Vec<Box<dyn Any + Send>>>);

impl Extensions {
    /// Calls `use_it` with the value of type `T`, which is created by `Default` on first use. Other
    /// values of this session are locked meanwhile.
    pub fn with<T: Default + Send + 'static, R>(&self, use_it: impl FnOnce(&mut T) -> R) -> R {
        let mut values = self.0.lock();
        if let Some(value) = values.iter_mut().find_map(|value| value.downcast_mut()) {
            return use_it(value);
        }
        let mut value = Box::<T>::default();
        let result = use_it(&mut value);
        values.push(value);
        result
    }

    /// As [`Extensions::with`], but does nothing if there is no such value yet.
    pub(crate) fn if_present<T: 'static>(&self, use_it: impl FnOnce(&mut T)) {
        if let Some(value) = self.0.lock().iter_mut().find_map(|value| value.downcast_mut()) {
            use_it(value);
        }
    }
}

impl fmt::Debug for Extensions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Extensions")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_one_value_of_each_type() {
        let extensions = Extensions::default();
        extensions.with(|count: &mut u32| *count += 1);
        extensions.with(|text: &mut String| text.push('a'));
        assert_eq!(extensions.with(|count: &mut u32| *count), 1);
        assert_eq!(extensions.with(|text: &mut String| text.clone()), "a");
    }
}
