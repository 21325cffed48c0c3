// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the queries in a dnstap file, which is a Frame Stream of protocol buffers
 * (https://dnstap.info).
 */
import protobuf from "protobufjs/light.js";
import { type OctetReader, PIECE_SIZE_MAX } from "../../base/system/octet-reader.ts";
import { type CapturedQuery, parseCapturedQuery } from "../../dns/formats/capture.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import { DNSTAP_CONTENT_TYPE } from "../../runtime/telemetry/dnstap.ts";

const fields = {
  type: { id: 1, type: "uint32" },
  address: { id: 4, type: "bytes" },
  query: { id: 10, type: "bytes" },
};
const dnstap = protobuf.Root.fromJSON({
  nested: { Dnstap: { fields: { message: { id: 14, type: "Message" } } }, Message: { fields } },
}).lookupType("Dnstap");

interface Frame {
  readonly message: { type: number; address: Uint8Array; query: Uint8Array } | null;
}

/**
 * AUTH_QUERY and CLIENT_QUERY. The other types are responses to them, or the server's own queries.
 */
const RECEIVED = [1, 5];

export function isDnstap(start: Uint8Array): boolean {
  return (
    start.length > 4 && get32(start, 0) === 0 && Buffer.from(start).includes(DNSTAP_CONTENT_TYPE)
  );
}

export function* readDnstapQueries(reader: OctetReader): Generator<CapturedQuery> {
  let isControl = false;
  for (let head = reader.take(4); head.length === 4; head = reader.take(4)) {
    const size = get32(head, 0) >>> 0;
    if (size > PIECE_SIZE_MAX) return;

    const frame = reader.take(size);
    const query = isControl || size === 0 ? null : decodeQuery(frame);
    if (query !== null) yield query;
    // A length of zero announces a control frame.
    isControl = size === 0;
  }
}

function decodeQuery(frame: Uint8Array): CapturedQuery | null {
  try {
    const { message } = dnstap.decode(frame) as unknown as Frame;
    const isQuery =
      message && RECEIVED.includes(message.type) && [4, 16].includes(message.address.length);
    return isQuery ? parseCapturedQuery(message.query, message.address) : null;
  } catch {
    // The last frame of a file that is still written is incomplete.
    return null;
  }
}
