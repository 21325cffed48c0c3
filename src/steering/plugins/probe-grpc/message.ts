// SPDX-License-Identifier: Apache-2.0
/**
 * The two messages of the gRPC health checking protocol. On HTTP/2 a message follows one byte (1 if
 * it is compressed) and its length in four bytes.
 *
 * https://github.com/grpc/grpc-proto: grpc/health/v1/health.proto
 */
import protobuf from "protobufjs/light.js";

/** Names of the statuses, by number. */
const SERVING_STATUSES = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"] as const;
export type ServingStatus = (typeof SERVING_STATUSES)[number];

/** Octets before a message: whether it is compressed, and its length. */
const PREFIX_SIZE = 5;

const root = protobuf.Root.fromJSON({
  nested: {
    HealthCheckRequest: { fields: { service: { id: 1, type: "string" } } },
    HealthCheckResponse: { fields: { status: { id: 1, type: "int32" } } },
  },
});
const request = root.lookupType("HealthCheckRequest");
const response = root.lookupType("HealthCheckResponse");

/** Encodes a request with its prefix. The service "" means the server as a whole. */
export function encodeRequest(service: string): Buffer {
  const message = request.encode({ service }).finish();
  const prefix = Buffer.alloc(PREFIX_SIZE);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/**
 * Returns the status in a response, or null if the octets are not one complete, uncompressed
 * response.
 */
export function decodeResponse(octets: Buffer): ServingStatus | null {
  if (octets.length < PREFIX_SIZE || octets[0] !== 0) return null;
  if (octets.length !== PREFIX_SIZE + octets.readUInt32BE(1)) return null;
  try {
    const { status = 0 } = response.toObject(response.decode(octets.subarray(PREFIX_SIZE)));
    return SERVING_STATUSES[status] ?? "UNKNOWN";
  } catch {
    return null;
  }
}
