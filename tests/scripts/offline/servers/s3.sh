# shellcheck shell=bash
# Sourced by `serve`: configures SeaweedFS as an S3 server with the bucket `chat`, for up to 32 GB.
# Each of its four parts has a port for HTTP and one for gRPC.
weed=$("$here/fetch" s3)/weed
mkdir -p "$dir/data"
addresses=("STACK_S3_URL=http://chatsystem:development@127.0.0.1:${ports[0]}/chat")
export AWS_ACCESS_KEY_ID=chatsystem AWS_SECRET_ACCESS_KEY=development GOMEMLIMIT=256MiB
# Otherwise it adds seven volumes at a time.
export WEED_MASTER_VOLUME_GROWTH_COPY_1=1
# No option creates a bucket. To the filer, a bucket is a directory.
(
    bucket=http://127.0.0.1:${ports[2]}/buckets/chat/
    until curl -sf --max-time 3 "$bucket" || curl -sf --max-time 3 -X POST "$bucket"; do
        kill -0 $$ || exit
        sleep 0.1
    done
) < /dev/null > /dev/null 2>&1 &
command=("$weed" -logtostderr server -dir="$dir/data" -ip=127.0.0.1 -master.telemetry=false
    -master.peers=none -master.volumeSizeLimitMB=1024 -volume.max=40 -volume.preStopSeconds=0
    -volume.minFreeSpace=100MiB -s3 -s3.iam=false -s3.port.iceberg=0
    -s3.port="${ports[0]}" -s3.port.grpc="${ports[1]}" -s3.localSocket="$dir/s3.sock"
    -filer.port="${ports[2]}" -filer.port.grpc="${ports[3]}" -filer.localSocket="$dir/filer.sock"
    -master.port="${ports[4]}" -master.port.grpc="${ports[5]}"
    -volume.port="${ports[6]}" -volume.port.grpc="${ports[7]}")
