//! Secrets from files, such as those that Docker, Kubernetes and systemd mount: `NAME_file` is the
//! path of a file with the value of the secret `NAME`.

use std::io::Read;
use std::path::Path;

use toml::{Table, Value};

use super::load::{default_tree, leaves};
use super::{ConfigSources, SECRETS, environment, read_file};

/// The most bytes of such a file.
const BYTES_MAX: u64 = 64 * 1024;

/// The path of the secret that the file of this option contains: `auth.admin_password` for
/// `auth.admin_password_file`.
pub(super) fn secret_of(path: &[String]) -> Option<Vec<String>> {
    let (last, parents) = path.split_last()?;
    let secret = last.strip_suffix("_file")?;
    let path: Vec<String> = parents.iter().cloned().chain([secret.to_owned()]).collect();
    SECRETS.contains(&format!("/{}", path.join("/")).as_str()).then_some(path)
}

impl ConfigSources {
    /// The files with secrets that the configuration file and the environment name.
    pub(super) fn secret_files(&self) -> Vec<Value> {
        let text = self.file.as_ref().and_then(|path| read_file(path).ok());
        let table = text.and_then(|text| text.parse::<Table>().ok()).unwrap_or_default();
        let known = default_tree();
        let of_file = leaves("", &table, &known);
        let all = of_file.into_iter().chain(environment::assignments(self.environment.clone(), &known));
        all.filter(|it| secret_of(&it.path).is_some()).map(|it| it.value).collect()
    }
}

/// Reads a secret, if its file is one of those that are known; `None` is any.
///
/// # Errors
/// If it is not, or cannot be read.
pub(super) fn read_known(file: &Value, known: Option<&[Value]>) -> Result<Value, String> {
    match known.is_none_or(|known| known.contains(file)) {
        true => read(file),
        false => {
            Err("the configuration file or the environment of the server has to name this file first"
                .to_owned())
        }
    }
}

/// Reads a secret. The line break at its end, which editors and `echo` add, does not belong to it.
///
/// # Errors
/// If it cannot be read, or is no text. The text does not quote the file.
fn read(file: &Value) -> Result<Value, String> {
    let Some(path) = file.as_str() else { return Err("must be the path of a file".to_owned()) };
    let text = read_text(Path::new(path)).map_err(|problem| format!("cannot read {path}: {problem}"))?;
    let secret = text.strip_suffix('\n').unwrap_or(&text);
    let secret = secret.strip_suffix('\r').unwrap_or(secret);
    if secret.is_empty() { Err(format!("{path} is empty")) } else { Ok(Value::String(secret.to_owned())) }
}

fn read_text(path: &Path) -> Result<String, String> {
    // A pipe would never end, or wait for a writer.
    if !path.metadata().map_err(|error| error.to_string())?.is_file() {
        return Err("is no file".to_owned());
    }
    let file = std::fs::File::open(path).map_err(|error| error.to_string())?;
    let mut bytes = Vec::new();
    file.take(BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > BYTES_MAX {
        return Err(format!("is longer than {BYTES_MAX} bytes"));
    }
    String::from_utf8(bytes).map_err(|_| "is no UTF-8 text".to_owned())
}
