// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the endpoints that a client would get: it lets the kernel answer a query, and reads the
 * pick.
 *
 * For callers with thousands of clients, such as a comparison of two configurations; `explain.ts`
 * explains one answer. Both run the kernel, so neither can differ from the real answer.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import * as s from "../../base/layout/gen/slab.ts";
import * as t from "../../base/layout/gen/table.ts";
import { TCP_SIZE_MAX, UDP_SIZE_MAX } from "../../base/layout/limits.ts";
import { transports } from "../../base/layout/slab.ts";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { readText, tableViews } from "../table/reader.ts";
import { answer } from "./answer.ts";
import type { Kernel } from "./scratch.ts";

export interface Selection {
  /** `pool/endpoint`, in the order of the answer. */
  readonly endpoints: readonly string[];
  /** Length of the client subnet for which the answer holds. */
  readonly scope: number;
  /**
   * Index into the regions of the policy's map. The index after the last is the server's own site.
   */
  readonly region: number;
  /** No endpoint works, so the policy's rule for that case gave the answer. */
  readonly allDown: boolean;
}

/**
 * Queries a name as a resolver that sends `client` (4 or 16 octets) as client subnet. If `client`
 * is null, the resolver is unknown and sends no subnet. Returns null if the answer is not steered.
 */
export type Selector = (name: string, type: string, client: Uint8Array | null) => Selection | null;

/** The most queries that are cached in wire form. */
const QUESTIONS_MAX = 1000;
/** A resolver address that no map can locate. */
const UNKNOWN_RESOLVER = Uint8Array.of(127, 0, 0, 1);

export function createSelector(k: Kernel): Selector {
  const slab = tableViews(new ArrayBuffer(s.PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  const buildQuery = createQueryBuilder();
  // The names of endpoints by their ref. They are valid for the table at `root` only.
  const names = new Map<number, string>();
  let root = 0;

  const readEndpointName = (endpoint: number): string => {
    const cachedName = names.get(endpoint);
    if (cachedName !== undefined) return cachedName;
    const { u32 } = k.table;
    const steering = u32[(k.root + t.SEGMENT_SIZE + t.DIRECTORY_STEERING) >> 2]!;
    const name = readText(k.table, steering + u32[(endpoint + t.ENDPOINT_NAME) >> 2]!);
    names.set(endpoint, name);
    return name;
  };

  return (name, type, client) => {
    if (k.root !== root) names.clear();
    root = k.root;

    const query = buildQuery(name, type, client);
    const resolver = client ?? UNKNOWN_RESOLVER;
    slab.u8.fill(0, 0, s.PACKET_SLOT_SIZE);
    slab.u8.set(query, s.PACKET_SLOT_SIZE);
    slab.u8.set(resolver, s.PACKET_SLOT_CLIENT);
    slab.u8[s.PACKET_SLOT_FAMILY] = resolver.length === 4 ? 4 : 6;
    slab.u8[s.PACKET_SLOT_TRANSPORT] = transports.UDP;
    slab.u32[s.PACKET_SLOT_SIZE_IN >> 2] = query.length;
    slab.u32[s.PACKET_SLOT_ROOM >> 2] = UDP_SIZE_MAX;

    // Clear what an earlier query has left. `planAt` stays −1 unless this query makes a pick.
    k.picked.planAt = -1;
    k.picked.count = 0;
    answer(k, slab, 0);

    const { picked } = k;
    if (picked.planAt < 0) return null;
    const endpoints: string[] = [];
    for (let i = 0; i < picked.count; i += 1)
      endpoints.push(readEndpointName(picked.endpoints[i]!));
    return {
      endpoints,
      scope: picked.scope,
      region: picked.region,
      allDown: picked.allDown !== 0,
    };
  };
}

/**
 * Returns a function that builds queries in wire form and caches them. The client subnet is at the
 * end of a query, so one cached query serves all clients.
 */
function createQueryBuilder() {
  const questions = new Map<string, Uint8Array>();
  const findQuery = (name: string, type: string, size: number): Uint8Array => {
    if (questions.size >= QUESTIONS_MAX) questions.clear();
    return getOrCompute(questions, `${name} ${type} ${size}`, () =>
      composeQuery({ name, type, ...(size > 0 && { ecs: size === 4 ? "0.0.0.0/32" : "::/128" }) }),
    );
  };

  // Many clients in a row ask the same, and its key would cost as much as the answer.
  let last: { name: string; type: string; size: number; query: Uint8Array } | undefined;
  return (name: string, type: string, client: Uint8Array | null): Uint8Array => {
    const size = client?.length ?? 0;
    if (last?.name !== name || last.type !== type || last.size !== size)
      last = { name, type, size, query: findQuery(name, type, size) };

    if (client !== null) last.query.set(client, last.query.length - size);
    return last.query;
  };
}
