//! Backups whose files are cut into parts: in a bucket, or encrypted in a directory.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use super::bucket::BucketClient;
use super::error::BackupError;
use super::options::BackupOptions;
use super::seal::PartKey;

/// The size of a part. Several of them fit into memory.
const PART_BYTES: u64 = 32 << 20;

/// The file with the list of the others. It is written last and deleted first.
const LIST: &str = "backup.json";

#[derive(Debug)]
pub(super) struct PartStore {
    place: PartPlace,
    key: Option<PartKey>,
}

#[derive(Debug)]
enum PartPlace {
    Directory(PathBuf),
    Bucket(Box<BucketClient>),
}

impl PartStore {
    /// Opens the place of the options. `None` if backups are plain directories there.
    pub(super) fn open(options: &BackupOptions) -> Result<Option<Self>, BackupError> {
        let key = (!options.key.is_empty()).then(|| PartKey::new(&options.key));
        let place = match options.bucket() {
            Some(bucket) => PartPlace::Bucket(Box::new(BucketClient::new(bucket, &options.s3)?)),
            None if key.is_none() => return Ok(None),
            None => PartPlace::Directory(options.to.clone().into()),
        };
        Ok(Some(Self { place, key }))
    }

    /// Where the parts are, unless in a bucket.
    pub(super) fn directory(&self) -> Option<&Path> {
        match &self.place {
            PartPlace::Directory(directory) => Some(directory),
            PartPlace::Bucket(_) => None,
        }
    }

    /// Writes the files of a directory.
    pub(super) fn upload(&self, from: &Path, name: &str) -> Result<(), BackupError> {
        let entries = fs::read_dir(from).and_then(Iterator::collect);
        let entries: Vec<fs::DirEntry> = entries.map_err(BackupError::file(from))?;
        let mut files: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).collect();
        files.sort_by_key(|path| path.ends_with(LIST));
        let mut sent = Vec::new();
        for path in files {
            let file = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let content = File::open(&path).map_err(BackupError::file(&path))?;
            for part in 0.. {
                let mut bytes = Vec::new();
                let read = (&content).take(PART_BYTES).read_to_end(&mut bytes);
                // An empty file has one empty part.
                if read.map_err(BackupError::file(&path))? == 0 && part > 0 {
                    break;
                }
                let part = format!("{name}/{file}/{part:05}");
                self.put(&part, bytes)?;
                sent.push(part);
            }
        }
        self.check_arrival(name, &sent)
    }

    /// Checks that a restore would find all parts: older backups are deleted in favour of this one.
    fn check_arrival(&self, name: &str, sent: &[String]) -> Result<(), BackupError> {
        let found = BTreeSet::from_iter(self.names(&format!("{name}/"))?);
        let lost = sent.iter().find(|part| !found.contains(*part));
        lost.map_or(Ok(()), |part| Err(BackupError::Lost(part.clone())))
    }

    /// Writes the files of a backup into a new directory.
    pub(super) fn download(&self, name: &str, to: &Path) -> Result<(), BackupError> {
        let mut parts = self.names(&format!("{name}/"))?;
        // A plain backup is not authenticated: anyone who can write here could have forged it.
        if self.key.is_some() && parts.contains(&format!("{name}/{LIST}")) {
            return Err(BackupError::NotEncrypted(name.to_owned()));
        }
        if !parts.contains(&format!("{name}/{LIST}/00000")) {
            return Err(BackupError::Unknown(name.to_owned()));
        }
        // Consoles of S3 add objects that stand for folders.
        parts.retain(|part| !part.ends_with('/'));
        parts.sort_unstable();
        // The list comes first: it shows whether the backup is encrypted.
        parts.sort_by_key(|part| !part.contains(LIST));
        store::tools::make_data_dir(to).map_err(BackupError::file(to))?;
        for part in parts {
            let mut pieces = part.rsplit('/').skip(1);
            // Names come from the place: none may lead out of the directory.
            let Some(file) = pieces.next().filter(|file| Path::new(file).file_name() == Some(file.as_ref()))
            else {
                continue;
            };
            let path = to.join(file);
            let bytes = self.get(&part)?;
            let opened = File::options().create(true).append(true).open(&path);
            let written = opened.and_then(|mut file| file.write_all(&bytes));
            written.map_err(BackupError::file(&path))?;
        }
        Ok(())
    }

    /// Returns the names of all complete backups, also of plain ones from before the key was set.
    pub(super) fn list(&self) -> Result<Vec<String>, BackupError> {
        let complete = |name: &String| {
            let backup = name.strip_suffix("/00000").unwrap_or(name).strip_suffix(LIST)?.strip_suffix('/')?;
            // A plain one is hidden until it is complete.
            (!backup.starts_with('.')).then(|| backup.to_owned())
        };
        Ok(self.names("")?.iter().filter_map(complete).collect())
    }

    /// Returns the names of backups that have parts but no list.
    pub(super) fn incomplete(&self) -> Result<Vec<String>, BackupError> {
        let complete = self.list()?;
        let names = self.names("")?;
        let started: BTreeSet<&str> = names.iter().filter_map(|name| Some(name.split_once('/')?.0)).collect();
        let left = started.into_iter().filter(|name| !complete.iter().any(|it| it == name));
        Ok(left.map(str::to_owned).collect())
    }

    /// Deletes a backup, or what there is of it.
    pub(super) fn delete(&self, name: &str) -> Result<(), BackupError> {
        let mut parts = self.names(&format!("{name}/"))?;
        parts.sort_by_key(|part| !part.contains(LIST));
        match &self.place {
            PartPlace::Bucket(bucket) => parts.iter().try_for_each(|part| bucket.delete(part)),
            PartPlace::Directory(directory) => {
                let (list, whole) = (directory.join(name).join(LIST), directory.join(name));
                // An incomplete backup has no list, and that of a plain one is a file.
                let _ = fs::remove_dir_all(&list).or_else(|_| fs::remove_file(&list));
                fs::remove_dir_all(&whole).map_err(BackupError::file(&whole))
            }
        }
    }

    fn put(&self, name: &str, bytes: Vec<u8>) -> Result<(), BackupError> {
        let bytes = match &self.key {
            Some(key) => key.seal(name, &bytes),
            None => bytes,
        };
        match &self.place {
            PartPlace::Bucket(bucket) => bucket.put(name, &bytes),
            PartPlace::Directory(directory) => {
                let path = directory.join(name);
                let made = path.parent().map_or(Ok(()), store::tools::make_data_dir);
                made.and_then(|()| store::disk::write_atomically(&path, &bytes))
                    .map_err(BackupError::file(&path))
            }
        }
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, BackupError> {
        let bytes = match &self.place {
            PartPlace::Bucket(bucket) => bucket.get(name)?,
            PartPlace::Directory(directory) => {
                let path = directory.join(name);
                fs::read(&path).map_err(BackupError::file(&path))?
            }
        };
        let list_of = name.strip_suffix(&format!("/{LIST}/00000")).map(str::to_owned);
        // The list is JSON, and ciphertext of that length is practically never valid UTF-8.
        let is_plain = list_of.is_some() && str::from_utf8(&bytes).is_ok();
        match (&self.key, list_of) {
            (Some(_), Some(backup)) if is_plain => Err(BackupError::NotEncrypted(backup)),
            (None, Some(backup)) if !is_plain => Err(BackupError::Encrypted(backup)),
            (Some(key), _) => key.open(name, bytes).ok_or_else(|| BackupError::Sealed(name.to_owned())),
            (None, _) => Ok(bytes),
        }
    }

    /// The names of all parts that begin with a prefix, which ends in a slash or is empty.
    fn names(&self, prefix: &str) -> Result<Vec<String>, BackupError> {
        match &self.place {
            PartPlace::Bucket(bucket) => bucket.list(prefix),
            PartPlace::Directory(directory) => {
                let mut found = Vec::new();
                walk(&directory.join(prefix), prefix.trim_end_matches('/'), &mut found)
                    .map_err(BackupError::file(directory))?;
                Ok(found)
            }
        }
    }
}

fn walk(directory: &Path, name: &str, found: &mut Vec<String>) -> std::io::Result<()> {
    if !directory.exists() {
        return Ok(());
    }
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let own = entry.file_name().to_string_lossy().into_owned();
        let name = if name.is_empty() { own } else { format!("{name}/{own}") };
        match entry.file_type()?.is_dir() {
            // Such as `lost+found` in the root of a disk.
            true if is_foreign(&entry.path(), &name) => {}
            true => walk(&entry.path(), &name, found)?,
            false => found.push(name),
        }
    }
    Ok(())
}

/// Whether a directory beside the backups belongs to another user.
fn is_foreign(directory: &Path, name: &str) -> bool {
    let is_denied = |error: std::io::Error| error.kind() == std::io::ErrorKind::PermissionDenied;
    let top = name.split('/').next().unwrap_or(name);
    crate::name::time_of(top).is_none() && fs::read_dir(directory).is_err_and(is_denied)
}
