# For scripts of tests: `source venv.sh NAME [PACKAGE…]` sets `python` to the interpreter of a virtual environment with what the
# requirements.txt beside the script names. Installs Python, and the given Debian packages, where it may: as root, with
# apt-get. Where Python cannot be had, it says so and ends the script, in CI with an error.

missing=("${@:2}")
has_python() { python3 -c 'import ensurepip, venv' 2>/dev/null; }
has_python || missing+=(python3 python3-venv)
if [ "${#missing[@]}" -gt 0 ] && command -v apt-get >/dev/null && [ "$(id -u)" = 0 ]; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "${missing[@]}" >/dev/null
fi
if ! has_python; then
  echo "the tests of $1 are not run: install ${missing[*]}"
  [ -z "${CI:-}" ]
  exit
fi

venv=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)/target/python-$1
if ! cmp -s requirements.txt "$venv/requirements.txt"; then
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" install --quiet --no-compile --disable-pip-version-check -r requirements.txt
  cp requirements.txt "$venv/requirements.txt"
fi
python=$venv/bin/python
