#!/usr/bin/env bash
# Makes a Debian package of a binary: with its service, user, manual pages and completions.
#
#   cargo build --profile dist && deploy/debian/build.sh target/dist/helios .
set -euo pipefail
binary=$(realpath "$1") out=$(realpath "$2")
cd "$(dirname "$0")"
version=$("$binary" --version | cut -d' ' -f2)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

install -D "$binary" "$root/usr/bin/helios"
install -Dm644 ../systemd/helios.service "$root/lib/systemd/system/helios.service"
install -Dm644 helios.toml "$root/etc/helios/helios.toml"
install -Dm644 ../../LICENSE "$root/usr/share/doc/helios/copyright"
"$binary" man "$root/usr/share/man/man1"
gzip -9n "$root"/usr/share/man/man1/*
install -d "$root"/usr/share/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
"$binary" completions bash >"$root/usr/share/bash-completion/completions/helios"
"$binary" completions zsh >"$root/usr/share/zsh/vendor-completions/_helios"
"$binary" completions fish >"$root/usr/share/fish/vendor_completions.d/helios.fish"

install -d "$root/DEBIAN"
install postinst prerm postrm "$root/DEBIAN"
echo /etc/helios/helios.toml >"$root/DEBIAN/conffiles"
cat >"$root/DEBIAN/control" <<END
Package: helios
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: The Helios authors <helios@localhost>
Depends: adduser, libc6 (>= 2.36), libgcc-s1, procps
Section: net
Priority: optional
Installed-Size: $(du -sk "$root" | cut -f1)
Description: realtime backend in one binary
 Methods, topics, sessions, storage and jobs over WebSocket and HTTP.
END
dpkg-deb --root-owner-group --build "$root" "$out" | sed 's/.*in //'
