# An image with only both programs and their licences. Build it in the root of the repository:
#
#   docker build -f deploy/Dockerfile -t waybill .
#   docker run --rm waybill bridge --help

# Go compiles for the other platforms of buildx, which is much faster than an emulator.
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
WORKDIR /src
# go.mod has the oldest versions that work. This list has current ones, with their security fixes.
ENV GOFLAGS=-modfile=cmd/newest.mod
COPY go.mod ./
COPY cmd/newest.mod cmd/newest.sum cmd/
RUN go mod download
COPY . .
# The final image has no C library.
ENV CGO_ENABLED=0
ARG TARGETARCH
RUN GOARCH=$TARGETARCH go build -trimpath -ldflags="-s -w" -o /out/ ./cmd/bridge ./cmd/worker
RUN GOARCH=$TARGETARCH cmd/licences.sh >/out/LICENSES

FROM gcr.io/distroless/static-debian13:nonroot
COPY --from=build /out/bridge /out/worker /usr/local/bin/
COPY --from=build /src/LICENSE /out/LICENSES /usr/share/doc/waybill/
USER nonroot:nonroot
CMD ["bridge", "--help"]
