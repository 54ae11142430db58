#!/usr/bin/env bash
# Runs an S3 server on 127.0.0.1:9000 with a bucket named zankv, until Ctrl-C. The data goes to data/s3.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

server=$(deployments/toolchain/s3/install.sh --where) || { echo "s3: no server is installed: deployments/toolchain/s3/install.sh does that" >&2; exit 1; }
mkdir -p data/s3/objects/zankv data/s3/metadata
echo "s3: http://127.0.0.1:9000, bucket zankv, access key zankv, secret key zankv-secret" >&2
# Metadata has files of its own, because not every file system has extended attributes.
exec "$server" --port 127.0.0.1:9000 --access zankv --secret zankv-secret --quiet posix --sidecar "$PWD/data/s3/metadata" "$PWD/data/s3/objects"
