//! Warns of files that a command run with sudo leaves in the data directory of a service.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Warns if the owner of a directory cannot read the files in it. They are not given away: root
/// would follow whatever links that user has put there.
pub(super) fn warn_of_foreign_files(directory: &Path) {
    let Some(owner) = fs::metadata(directory).ok().map(|it| it.uid()).filter(|uid| *uid != 0) else { return };
    let mut files = fs::read_dir(directory).into_iter().flatten().filter_map(|it| it.ok()?.metadata().ok());
    if files.any(|file| file.is_file() && file.uid() != owner) {
        let directory = directory.display();
        err!(
            "warning: the owner of {directory} cannot read all its files. If the server runs as that user: \
            chown -R {owner} {directory}"
        );
    }
}
