# An image of one node. From the root of the repository:
#   docker build -f deploy/docker/Dockerfile -t resp-kv .
# Put `requirepass PASSWORD` into node.conf, which user 1000 must be able to read. `ps` would show an argument.
#   docker run -p 6379:6379 -v resp-kv:/data -v "$PWD/node.conf:/etc/node.conf:ro" resp-kv \
#       serve /etc/node.conf --dir /data --bind 0.0.0.0
FROM python:3.14-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev
COPY . /source
RUN pip install --no-cache-dir --prefix /installed "/source[autoscale]"

FROM python:3.14-slim
COPY --from=build /installed /usr/local
RUN useradd --uid 1000 --home-dir /data resp-kv && install -d -o resp-kv -m 700 /data
USER 1000
VOLUME /data
EXPOSE 6379 7379 8379 16379 26379 9479
# Any answer will do, also that a password is wanted.
HEALTHCHECK --interval=10s --timeout=3s --start-period=60s \
    CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/6379; printf 'PING\r\n' >&3; timeout 2 head -c1 <&3 | grep -q ."]
STOPSIGNAL SIGTERM
# The kernel drops a signal that process 1 does not handle yet. A blocked one waits until Python has started.
ENTRYPOINT ["env", "--block-signal=TERM,INT,QUIT", "resp-kv"]
CMD ["serve", "--dir", "/data"]
