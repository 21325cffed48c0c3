// SPDX-License-Identifier: Apache-2.0
/**
 * The standard services of gRPC servers: health, for load balancers, and reflection, so that
 * clients do not need azimuth.proto.
 *
 * https://github.com/grpc/grpc-proto: grpc/health/v1/health.proto, grpc/reflection/v1/reflection.proto
 */
import { problemReply } from "../../../runtime/http/problem.ts";
import type { GrpcMethod } from "./call.ts";
import { PROTO_PACKAGE, PROTO_SERVICE, type ProtoFile } from "./proto.ts";
import { encodeHealthDescriptor, encodeProtoDescriptor, protoMessage } from "./proto-descriptor.ts";
import { decodeMessage, encodeMessage } from "./protobuf.ts";

export const HEALTH = "grpc.health.v1.Health";
/** The two services differ only in name. Older clients know only the second. */
export const REFLECTIONS = [
  "grpc.reflection.v1.ServerReflection",
  "grpc.reflection.v1alpha.ServerReflection",
] as const;

const SERVICE = `${PROTO_PACKAGE}.${PROTO_SERVICE}`;

/** The rows are `name: [field number, type]`. */
const healthRequest = protoMessage("HealthCheckRequest", { service: [1, "string"] });
const healthResponse = protoMessage("HealthCheckResponse", { status: [1, "int32"] });
const SERVING = 1;
const NOT_SERVING = 2;
const SERVICE_UNKNOWN = 3;

/** Interval at which each watch checks the readiness. */
const WATCH_STEP_MS = 1000;
/** Simultaneous watches of all clients. */
const WATCHES_MAX = 256;
const NO_REQUEST = problemReply(400, "The message is not a HealthCheckRequest.");

/**
 * Returns a function that gives the status of the service that a request names; null if the request
 * cannot be decoded.
 */
function createStatusReader(octets: Buffer, isReady: () => boolean): (() => number) | null {
  const request = decodeMessage(healthRequest, octets);
  if (request === null) return null;
  const { service = "" } = request;
  // "" asks about the server as a whole.
  if (service !== "" && service !== SERVICE) return () => SERVICE_UNKNOWN;
  return () => (isReady() ? SERVING : NOT_SERVING);
}

/** Returns the handler of the method Check. */
export function checkHealth(isReady: () => boolean): GrpcMethod["handle"] {
  return ({ replies, refuse }, octets) => {
    const status = createStatusReader(octets, isReady)?.();
    if (status === undefined) return refuse(NO_REQUEST);
    if (status === SERVICE_UNKNOWN) return refuse(problemReply(404, "There is no such service."));
    replies.write(encodeMessage(healthResponse, { status }));
    replies.end();
  };
}

/**
 * Returns the handler of the method Watch, which sends the status at once, and again when it
 * changes.
 */
export function watchHealth(isReady: () => boolean): GrpcMethod["handle"] {
  let watches = 0;
  let last = { at: Number.NEGATIVE_INFINITY, isReady: false };
  // All watches share one check, which takes long with many zones.
  const isReadyCached = (): boolean => {
    const at = performance.now();
    if (at - last.at >= WATCH_STEP_MS / 2) last = { at, isReady: isReady() };
    return last.isReady;
  };

  return ({ replies, refuse }, octets) => {
    const readStatus = createStatusReader(octets, isReadyCached);
    if (readStatus === null) return refuse(NO_REQUEST);
    if (watches >= WATCHES_MAX)
      return refuse(problemReply(429, "Too many Watch streams of the health service are open."));

    let sent: number | null = null;
    const send = (): void => {
      const status = readStatus();
      if (status === sent || !replies.writable) return;
      sent = status;
      replies.write(encodeMessage(healthResponse, { status }));
    };

    watches += 1;
    const timer = setInterval(send, WATCH_STEP_MS).unref();
    replies.once("close", () => {
      watches -= 1;
      clearInterval(timer);
    });
    send();
  };
}

const reflectionRequest = protoMessage("ServerReflectionRequest", {
  host: [1, "string"],
  fileByFilename: [3, "string"],
  fileContainingSymbol: [4, "string"],
  listServices: [7, "string"],
});
const reflectionResponse = protoMessage("ServerReflectionResponse", {
  validHost: [1, "string"],
  originalRequest: [2, reflectionRequest],
  files: [
    4,
    protoMessage("FileDescriptorResponse", { fileDescriptorProto: [1, "bytes", "repeated"] }),
  ],
  services: [
    6,
    protoMessage("ListServiceResponse", {
      service: [1, protoMessage("ServiceResponse", { name: [1, "string"] }), "repeated"],
    }),
  ],
  error: [
    7,
    protoMessage("ErrorResponse", { errorCode: [1, "int32"], errorMessage: [2, "string"] }),
  ],
});
/** The gRPC status code. */
const NOT_FOUND = 5;

/**
 * Returns a function that answers one reflection request, or returns null if it cannot be decoded.
 */
export function createReflection(proto: ProtoFile): (octets: Buffer) => Buffer | null {
  const files = [
    { name: "azimuth.proto", prefix: `${PROTO_PACKAGE}.`, octets: encodeProtoDescriptor(proto) },
    {
      name: "grpc/health/v1/health.proto",
      prefix: "grpc.health.v1.",
      octets: encodeHealthDescriptor(),
    },
  ];

  return (octets) => {
    const request = decodeMessage(reflectionRequest, octets);
    if (request === null) return null;
    const echo = { validHost: request["host"], originalRequest: request };
    if ("listServices" in request) {
      // The reflection service is not listed: clients ask for the descriptor of each listed
      // service, and there is none for it.
      const service = [SERVICE, HEALTH].map((name) => ({ name }));
      return encodeMessage(reflectionResponse, { ...echo, services: { service } });
    }

    const { fileByFilename: file, fileContainingSymbol: symbol } = request;
    const descriptor = files.find(({ name, prefix }) => {
      return name === file || (typeof symbol === "string" && symbol.startsWith(prefix));
    });
    const error = { errorCode: NOT_FOUND, errorMessage: "there is no such file or symbol" };
    const reply =
      descriptor === undefined
        ? { error }
        : { files: { fileDescriptorProto: [descriptor.octets] } };
    return encodeMessage(reflectionResponse, { ...echo, ...reply });
  };
}
