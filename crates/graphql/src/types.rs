//! GraphQL types made from JSON Schemas.

use std::collections::HashMap;

use async_graphql::Value;
use async_graphql::dynamic::{
    Enum, Field, FieldFuture, FieldValue, InputObject, InputValue, Object, ResolverContext, Scalar, Type,
    TypeRef,
};
use serde_json::{Map, Value as Json};

/// Any JSON value: where GraphQL has no type for it.
const JSON: &str = "JSON";

/// Integers of up to 64 bits: those of GraphQL have 32.
const LONG: &str = "Long";

/// Names that no type of a method may have: those of GraphQL itself, and of the schema.
const RESERVED: [&str; 10] =
    ["Query", "Mutation", "Subscription", "Int", "Float", "String", "Boolean", "ID", JSON, LONG];

/// Whether a type is for arguments or for results. GraphQL does not mix them.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum TypeDirection {
    Input,
    Output,
}

/// The types that were made so far.
#[derive(Debug)]
pub(crate) struct SchemaTypes {
    all: Vec<Type>,
    /// The schema of each name, to tell different ones apart.
    known: HashMap<String, Json>,
}

/// Where a schema stands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SchemaPlace<'a> {
    /// The schema around it, for references.
    pub(crate) root: &'a Json,
    pub(crate) direction: TypeDirection,
    /// A name for a type that has none, or one that is taken.
    pub(crate) owner: &'a str,
}

/// A type, and whether it may be null.
#[derive(Debug)]
pub(crate) struct Converted {
    named: TypeRef,
    pub(crate) nullable: bool,
}

impl Converted {
    fn of(name: &str) -> Self {
        Self { named: TypeRef::named(name), nullable: false }
    }

    fn anything() -> Self {
        Self { named: TypeRef::named(JSON), nullable: true }
    }

    fn or_null(self, nullable: bool) -> Self {
        Self { nullable: self.nullable || nullable, ..self }
    }

    /// The type; `required` if it is never missing.
    pub(crate) fn reference(self, required: bool) -> TypeRef {
        match required && !self.nullable {
            true => TypeRef::NonNull(Box::new(self.named)),
            false => self.named,
        }
    }
}

impl SchemaTypes {
    pub(crate) fn new() -> Self {
        let json = Scalar::new(JSON).description("Any JSON value.");
        let long = Scalar::new(LONG)
            .description("An integer of up to 64 bits.")
            .validator(|value| matches!(value, Value::Number(number) if number.is_i64() || number.is_u64()));
        let known = RESERVED.map(|name| (name.to_owned(), Json::Null)).into();
        Self { all: vec![json.into(), long.into()], known }
    }

    pub(crate) fn into_all(self) -> Vec<Type> {
        self.all
    }

    /// Finds or makes the type of a schema.
    pub(crate) fn convert(&mut self, schema: &Json, name: &str, place: SchemaPlace<'_>) -> Converted {
        if let Some(path) = schema["$ref"].as_str() {
            let target = path.strip_prefix('#').and_then(|path| place.root.pointer(path));
            let name = path.rsplit('/').next().unwrap_or(name);
            return target.map_or_else(Converted::anything, |target| self.convert(target, name, place));
        }
        for key in ["anyOf", "oneOf", "allOf"] {
            if let Some(choices) = schema[key].as_array() {
                return self.choice(choices, schema, name, place);
            }
        }
        if let Some(values) = schema["enum"].as_array() {
            let names: Vec<&str> = values.iter().filter_map(Json::as_str).collect();
            let nullable = values.iter().any(Json::is_null);
            return self
                .enumeration(&names, values.len() - usize::from(nullable), name, schema)
                .or_null(nullable);
        }
        match &schema["type"] {
            Json::String(kind) => self.of_kind(kind, schema, name, place),
            Json::Array(kinds) => {
                let others: Vec<&str> =
                    kinds.iter().filter_map(Json::as_str).filter(|kind| *kind != "null").collect();
                let nullable = others.len() < kinds.len();
                match others[..] {
                    [kind] => self.of_kind(kind, schema, name, place).or_null(nullable),
                    _ => Converted::anything(),
                }
            }
            _ => Converted::anything(),
        }
    }

    fn choice(&mut self, choices: &[Json], schema: &Json, name: &str, place: SchemaPlace<'_>) -> Converted {
        let others: Vec<&Json> = choices.iter().filter(|choice| choice["type"] != "null").collect();
        let nullable = others.len() < choices.len();
        if let [only] = others[..] {
            return self.convert(only, name, place).or_null(nullable);
        }
        let constants: Vec<&str> = others.iter().filter_map(|choice| choice["const"].as_str()).collect();
        match constants.len() == others.len() {
            true => self.enumeration(&constants, others.len(), name, schema).or_null(nullable),
            false => Converted::anything(),
        }
    }

    fn of_kind(&mut self, kind: &str, schema: &Json, name: &str, place: SchemaPlace<'_>) -> Converted {
        match kind {
            "string" => Converted::of(TypeRef::STRING),
            "boolean" => Converted::of(TypeRef::BOOLEAN),
            "number" => Converted::of(TypeRef::FLOAT),
            "integer" => match schema["format"].as_str() {
                Some("int8" | "int16" | "int32" | "uint8" | "uint16") => Converted::of(TypeRef::INT),
                _ => Converted::of(LONG),
            },
            "array" if !schema["items"].is_null() => {
                let item = self.convert(&schema["items"], name, place).reference(true);
                Converted { named: TypeRef::List(Box::new(item)), nullable: false }
            }
            "object" => self.object(schema, name, place),
            _ => Converted::anything(),
        }
    }

    /// An object with known members. Others have no type in GraphQL.
    fn object(&mut self, schema: &Json, name: &str, place: SchemaPlace<'_>) -> Converted {
        let members = schema["properties"].as_object().filter(|members| !members.is_empty());
        let Some(members) = members.filter(|members| members.keys().all(|member| is_name(member))) else {
            return Converted::anything();
        };
        if schema["additionalProperties"].is_object() || schema["additionalProperties"] == true {
            return Converted::anything();
        }
        let (name, is_new) = self.name(name, schema, place);
        if is_new {
            let made = self.fields(&name, schema, members, place);
            self.all.push(made);
        }
        Converted::of(&name)
    }

    fn fields(
        &mut self,
        name: &str,
        schema: &Json,
        members: &Map<String, Json>,
        place: SchemaPlace<'_>,
    ) -> Type {
        let (mut input, mut output) = (InputObject::new(name), Object::new(name));
        if let Some(text) = schema["description"].as_str() {
            (input, output) = (input.description(text), output.description(text));
        }
        for (member, about) in members {
            let nested = format!("{name}{}", capitalized(member));
            let ty = self.convert(about, &nested, place).reference(is_required(schema, member));
            match place.direction {
                TypeDirection::Input => input = input.field(argument(member, ty, about)),
                TypeDirection::Output => {
                    let field = member_field(member, ty);
                    let text = about["description"].as_str();
                    output = output.field(match text {
                        Some(text) => field.description(text),
                        None => field,
                    });
                }
            }
        }
        match place.direction {
            TypeDirection::Input => input.into(),
            TypeDirection::Output => output.into(),
        }
    }

    /// The name of a type, and whether it is a new one. Different types get different names.
    fn name(&mut self, name: &str, schema: &Json, place: SchemaPlace<'_>) -> (String, bool) {
        let ending = if place.direction == TypeDirection::Input { "Input" } else { "" };
        let base = capitalized(name);
        for name in [format!("{base}{ending}"), format!("{}{base}{ending}", place.owner)] {
            match self.known.get(&name) {
                Some(known) if known == schema => return (name, false),
                Some(_) => {}
                None => {
                    self.known.insert(name.clone(), schema.clone());
                    return (name, true);
                }
            }
        }
        let name = format!("{}{base}{}{ending}", place.owner, self.known.len());
        self.known.insert(name.clone(), schema.clone());
        (name, true)
    }

    /// A choice of texts; as a text if one of them is no name.
    fn enumeration(&mut self, names: &[&str], expected: usize, name: &str, schema: &Json) -> Converted {
        let fits = |name: &&str| is_name(name) && !["true", "false", "null"].contains(name);
        if names.is_empty() || names.len() != expected {
            return Converted::anything();
        }
        if !names.iter().all(fits) {
            return Converted::of(TypeRef::STRING);
        }
        // The same for both directions.
        let place = SchemaPlace { root: schema, direction: TypeDirection::Output, owner: "Any" };
        let (name, is_new) = self.name(name, &names.into(), place);
        if is_new {
            let made = Enum::new(&name).items(names.iter().copied());
            self.all.push(match schema["description"].as_str() {
                Some(text) => made.description(text).into(),
                None => made.into(),
            });
        }
        Converted::of(&name)
    }
}

/// Whether an object always has a member.
pub(crate) fn is_required(schema: &Json, member: &str) -> bool {
    schema["required"].as_array().is_some_and(|all| all.iter().any(|it| it == member))
}

/// Whether GraphQL allows a name. Two underscores begin its own.
pub(crate) fn is_name(text: &str) -> bool {
    !text.starts_with(|it: char| it.is_ascii_digit())
        && !text.starts_with("__")
        && !text.is_empty()
        && text.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')
}

/// A name that begins with a capital letter, without characters that names cannot have.
pub(crate) fn capitalized(text: &str) -> String {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    words.map(|word| word[..1].to_ascii_uppercase() + &word[1..]).collect()
}

/// An argument or a member of one, with its description.
pub(crate) fn argument(name: &str, ty: TypeRef, about: &Json) -> InputValue {
    match about["description"].as_str() {
        Some(text) => InputValue::new(name, ty).description(text),
        None => InputValue::new(name, ty),
    }
}

/// A field that is a member of the object around it.
pub(crate) fn member_field(member: &str, ty: TypeRef) -> Field {
    let name = member.to_owned();
    Field::new(member, ty, move |context: ResolverContext<'_>| {
        let found = match context.parent_value.as_value().or_else(|| context.parent_value.downcast_ref()) {
            Some(Value::Object(members)) => members.get(name.as_str()).filter(|value| **value != Value::Null),
            _ => None,
        };
        let is_leaf = context.item.node.selection_set.node.items.is_empty();
        FieldFuture::Value(found.map(|it| if is_leaf { FieldValue::value(it.clone()) } else { borrowed(it) }))
    })
}

/// An object or a list of them, without a copy: only leaves count towards the size of a response,
/// and each alias would make another one.
fn borrowed(value: &Value) -> FieldValue<'_> {
    match value {
        Value::List(items) => FieldValue::list(items.iter().map(borrowed)),
        value => FieldValue::borrowed_any(value),
    }
}
