#!/bin/bash
# Gradescope runs this as root when it builds the image of an autograder. Its default base is Ubuntu 22.04.
set -eu
cd "$(dirname "$0")"

# Ubuntu 22.04 ships Node.js 12, which lacks syntax that students use. nodejs.org lists the checksums of each
# release in dist/VERSION/SHASUMS256.txt.
version=v22.17.0
case "$(uname -m)" in
x86_64) platform=linux-x64 checksum=325c0f1261e0c61bcae369a1274028e9cfb7ab7949c05512c5b1e630f7e80e12 ;;
aarch64) platform=linux-arm64 checksum=140aee84be6774f5fb3f404be72adbe8420b523f824de82daeb5ab218dab7b18 ;;
*)
    echo "The autograder needs an x86-64 or ARM64 machine, and this is $(uname -m)." >&2
    exit 1
    ;;
esac

export DEBIAN_FRONTEND=noninteractive
apt-get update
apt-get install --yes --no-install-recommends ca-certificates curl python3-venv xz-utils
# Debian 13 has the docker command in a package of its own. Ubuntu ships it with the engine.
if apt-cache show docker-cli 2>/dev/null | grep -q '^Package:'; then docker=docker-cli; else docker=docker.io; fi
apt-get install --yes --no-install-recommends "$docker"

name=node-$version-$platform
curl --fail --silent --show-error --location --retry 3 --output node.tar.xz "https://nodejs.org/dist/$version/$name.tar.xz"
if ! echo "$checksum  node.tar.xz" | sha256sum --check --status; then
    echo "$name.tar.xz from nodejs.org has a wrong checksum. Build the autograder again." >&2
    exit 1
fi
tar --extract --file node.tar.xz --directory /usr/local --strip-components 1 --no-same-owner "$name/bin/node"
rm node.tar.xz
/usr/local/bin/node --version

python=python3
if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 11))'; then
    apt-get install --yes --no-install-recommends python3.11-venv
    python=python3.11
fi
$python -m venv venv
venv/bin/pip install --no-cache-dir --only-binary :all: --require-hashes --requirement requirements.txt
venv/bin/python -m shoal --version
