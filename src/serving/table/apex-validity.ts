// SPDX-License-Identifier: Apache-2.0
/**
 * Reads how long the signatures at the apex of a zone are valid. They too expire when a signer
 * stops, and without them nothing in the zone validates.
 */
import { get32 } from "../../dns/protocol/sink.ts";
import type { TableViews } from "./reader.ts";
import type { Window } from "./signed-facts.ts";
import type { ZoneHeader } from "./table-image.ts";
import { zoneNode } from "./zone-records.ts";

/** The offsets in RRSIG RDATA (RFC 4034 §3.1). */
const [EXPIRATION_OFFSET, INCEPTION_OFFSET] = [8, 12];

/** The validity of the RRset that first loses its last signature. Infinite without signatures. */
export function readApexValidity(views: TableViews, header: ZoneHeader): Window {
  let first: Window = { inception: 0, expiration: Infinity };
  for (const { rdatas } of zoneNode(views, header, header.apex)?.signatures ?? []) {
    // One valid signature of an RRset is enough.
    const last = rdatas.map(readWindow).reduce((a, b) => (b.expiration > a.expiration ? b : a));
    if (last.expiration < first.expiration) first = last;
  }
  return first;
}

const readWindow = (rdata: Uint8Array): Window => ({
  inception: get32(rdata, INCEPTION_OFFSET) >>> 0,
  expiration: get32(rdata, EXPIRATION_OFFSET) >>> 0,
});
