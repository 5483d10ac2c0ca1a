//! The size of a query with its fragments and variables expanded (query cost analysis). The library
//! expands both before it checks any limit: a fragment bomb of 1 KB would keep it busy for ever.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::convert::Infallible;

use async_graphql::parser::types::{
    Directive, ExecutableDocument, Field, Selection, SelectionSet, VariableDefinition,
};
use async_graphql::{Name, Positioned, Value, Variables};

use super::request_memory::copies_bytes;

/// Levels of fields and fragments, as the library allows.
const LEVELS_MAX: usize = 32;

/// The memory that arguments may take beyond two copies of each variable.
const ARGUMENT_BYTES_MAX: usize = 8 << 20;

/// What a value counts beside its text.
const NODE_BYTES: usize = 64;

/// The library searches variable definitions and the arguments of a field linearly for each use.
const VARIABLES_MAX: usize = 1_000;
const ARGUMENTS_MAX: usize = 100;

/// The most `__schema` and `__type` fields: each walks all types before any resolver runs.
const INTROSPECTIONS_MAX: usize = 100;

/// The largest `includeDeprecated`, which is evaluated for each object and may escape validation.
const FLAG_BYTES_MAX: usize = 4 * NODE_BYTES;

/// What is left of the limits.
struct Expansion<'a> {
    document: &'a ExecutableDocument,
    variables: HashMap<&'a Name, VariableUse>,
    selections: usize,
    introspections: usize,
    argument_bytes: usize,
    size: QuerySize,
}

/// What a query that is within the limits takes.
pub(crate) struct QuerySize {
    /// The most selections of an object that call no resolver.
    pub(crate) unresolved_max: usize,
    /// The memory of the literals in all its operations and fragments.
    pub(crate) literal_bytes: usize,
    /// The memory of the copies of all arguments, with their variables filled in.
    pub(crate) argument_bytes: usize,
}

#[derive(Default)]
struct VariableUse {
    bytes: usize,
    copies_bytes: usize,
    times: usize,
}

/// The selections of one object, with those of its fragments.
#[derive(Default)]
struct ObjectSelections<'a> {
    /// For each name in the response, the most arguments of one of its fields.
    arguments: HashMap<&'a Name, usize>,
    /// Fragments and `__typename`, which take time for each object and call no resolver.
    unresolved: usize,
}

type Checked<T = ()> = Result<T, &'static str>;

/// Checks a document, in time that is proportional to the limits.
///
/// # Errors
/// Which limit it exceeds, with a sentence for the client.
pub(crate) fn check_expansion(
    document: &ExecutableDocument,
    variables: &Variables,
    selections: usize,
) -> Checked<QuerySize> {
    let operations = || document.operations.iter().map(|(_, operation)| &operation.node);
    let defaults = || {
        variable_definitions(document)
            .filter_map(|it| Some((&it.name.node, &it.default_value.as_ref()?.node)))
    };
    if variable_definitions(document).count() > VARIABLES_MAX {
        return Err("a query may define at most 1,000 variables");
    }
    let mut left = Expansion {
        document,
        variables: HashMap::new(),
        selections,
        introspections: INTROSPECTIONS_MAX,
        argument_bytes: ARGUMENT_BYTES_MAX,
        size: QuerySize {
            unresolved_max: 0,
            literal_bytes: defaults().map(|(_, value)| memory_of(value)).sum(),
            argument_bytes: 0,
        },
    };
    for (name, value) in variables.iter().chain(defaults()) {
        let used = left.variables.entry(name).or_default();
        used.bytes = used.bytes.max(memory_of(value));
        used.copies_bytes = used.copies_bytes.max(copies_bytes(value));
    }
    variable_definitions(document).try_for_each(|it| left.directives(&it.directives))?;
    operations().try_for_each(|it| left.definition(&it.directives, &it.selection_set.node))?;
    let argument_bytes = left.size.argument_bytes;
    // Fragments are validated by themselves too, also those that nobody spreads, but do not run so.
    let mut fragments = document.fragments.values().map(|it| &it.node);
    fragments.try_for_each(|it| left.definition(&it.directives, &it.selection_set.node))?;
    Ok(QuerySize { argument_bytes, ..left.size })
}

/// The variable definitions of all operations of the document.
pub(crate) fn variable_definitions(
    document: &ExecutableDocument,
) -> impl Iterator<Item = &VariableDefinition> {
    document.operations.iter().flat_map(|(_, it)| &it.node.variable_definitions).map(|it| &it.node)
}

impl<'a> Expansion<'a> {
    fn definition(&mut self, directives: &[Positioned<Directive>], set: &'a SelectionSet) -> Checked {
        self.directives(directives)?;
        self.object(set, 0)
    }

    fn object(&mut self, set: &'a SelectionSet, level: usize) -> Checked {
        let mut object = ObjectSelections::default();
        self.selection_set(set, &mut object, (level, 0))?;
        self.size.unresolved_max = self.size.unresolved_max.max(object.unresolved);
        Ok(())
    }

    /// `fragments` is how many of the levels above are fragments of the same object.
    fn selection_set(
        &mut self,
        set: &'a SelectionSet,
        object: &mut ObjectSelections<'a>,
        (level, fragments): (usize, usize),
    ) -> Checked {
        for selection in &set.items {
            if level > LEVELS_MAX {
                return Err("the query is nested too deep, or its fragments form a cycle");
            }
            self.count(1)?;
            self.directives(selection.node.directives())?;
            let inner = match &selection.node {
                Selection::Field(field) => {
                    self.field(&field.node, object, (level, fragments))?;
                    continue;
                }
                Selection::InlineFragment(fragment) => Some(&fragment.node.selection_set),
                Selection::FragmentSpread(spread) => {
                    let fragment = self.document.fragments.get(&spread.node.fragment_name.node);
                    // The variables in its directives are validated for each operation that
                    // spreads the fragment.
                    fragment.map_or(Ok(()), |it| self.directives(&it.node.directives))?;
                    fragment.map(|it| &it.node.selection_set)
                }
            };
            object.unresolved += 1;
            inner.map_or(Ok(()), |inner| {
                self.selection_set(&inner.node, object, (level + 1, fragments + 1))
            })?;
        }
        Ok(())
    }

    fn field(
        &mut self,
        field: &'a Field,
        object: &mut ObjectSelections<'a>,
        (level, fragments): (usize, usize),
    ) -> Checked {
        object.unresolved += usize::from(field.name.node == "__typename");
        if ["__schema", "__type"].contains(&field.name.node.as_str()) {
            let too_many = "a query may have at most 100 fields __schema and __type";
            self.introspections = self.introspections.checked_sub(1).ok_or(too_many)?;
        }
        match object.arguments.entry(&field.response_key().node) {
            // In each fragment around it, validation compares it with one of the earlier ones, and
            // may report an error for each argument of that.
            Entry::Occupied(mut most) => {
                self.count((1 + most.get()) * (1 + fragments))?;
                most.insert(field.arguments.len().max(*most.get()));
            }
            Entry::Vacant(first) => drop(first.insert(field.arguments.len())),
        }
        if field.arguments.len() > ARGUMENTS_MAX {
            return Err("a field may have at most 100 arguments");
        }
        for (name, value) in &field.arguments {
            if self.argument(value)? > FLAG_BYTES_MAX && name.node == "includeDeprecated" {
                return Err("includeDeprecated must be true or false");
            }
        }
        self.object(&field.selection_set.node, level + 1)
    }

    fn directives(&mut self, directives: &[Positioned<Directive>]) -> Checked {
        self.count(directives.len())?;
        let mut arguments = directives.iter().flat_map(|directive| &directive.node.arguments);
        arguments.try_for_each(|(_, value)| self.argument(value).map(drop))
    }

    fn count(&mut self, selections: usize) -> Checked {
        let too_many = "the query is too complex with its fragments expanded (graphql.complexity_max)";
        self.selections = self.selections.checked_sub(selections).ok_or(too_many)?;
        Ok(())
    }

    /// Counts an argument, and returns its bytes with those of its variables.
    fn argument(&mut self, value: &Positioned<async_graphql_value::Value>) -> Checked<usize> {
        let (mut bytes, mut free, mut variables) = (0, 0, 0);
        let Ok(literal) = value.node.clone().into_const_with(|name| {
            if let Some(used) = self.variables.get_mut(&name) {
                used.times += 1;
                bytes += used.bytes;
                self.size.argument_bytes += used.copies_bytes;
                free += if used.times <= 2 { used.bytes } else { 0 };
            }
            variables += 1;
            Ok::<_, Infallible>(Value::Null)
        });
        let too_large = "the arguments are too large with each use of a variable or a fragment counted";
        self.size.argument_bytes += copies_bytes(&literal);
        let literal = memory_of(&literal);
        self.size.literal_bytes += literal;
        bytes += literal;
        self.argument_bytes = self.argument_bytes.checked_sub(bytes - free).ok_or(too_large)?;
        self.count(variables.max(1)).map(|()| bytes)
    }
}

/// About how many bytes of memory a value takes.
pub(crate) fn memory_of(value: &Value) -> usize {
    NODE_BYTES
        + match value {
            Value::String(text) => text.len(),
            Value::Enum(name) => name.len(),
            Value::Binary(bytes) => bytes.len(),
            Value::List(items) => items.iter().map(memory_of).sum(),
            Value::Object(members) => members.iter().map(|(name, value)| name.len() + memory_of(value)).sum(),
            Value::Null | Value::Number(_) | Value::Boolean(_) => 0,
        }
}
