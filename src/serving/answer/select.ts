// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the endpoints of a client: the kernel answers, and its pick is read.
 *
 * For callers with thousands of clients, such as a comparison of two configurations; `explain.ts`
 * explains one answer. Both run the kernel, so neither can differ from the real answer.
 */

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
  /** Index into the regions of the policy's map; behind them is that of the server. */
  readonly region: number;
  readonly allDown: boolean;
}

/**
 * Asks for the records of a name for a client of 4 or 16 octets, as a resolver that sends its address
 * as client subnet; null for a resolver that sends none, and of which nothing is known. The result is
 * null if no plan decides the answer.
 */
export type Selector = (name: string, type: string, client: Uint8Array | null) => Selection | null;

/** Questions that are remembered in their wire form. */
const QUESTIONS_MAX = 1000;
/** No map knows where a loopback address is. */
const UNKNOWN = Uint8Array.of(127, 0, 0, 1);

export function createSelector(k: Kernel): Selector {
  const slab = tableViews(new ArrayBuffer(s.PACKET_SLOT_SIZE + TCP_SIZE_MAX + 1));
  const queryOf = createQuestions();
  const names = new Map<number, string>();
  let root = 0;
  const nameOf = (endpoint: number): string => {
    const before = names.get(endpoint);
    if (before !== undefined) return before;
    const { u32 } = k.table;
    const steering = u32[(k.root + t.SEGMENT_SIZE + t.DIRECTORY_STEERING) >> 2]!;
    const name = readText(k.table, steering + u32[(endpoint + t.ENDPOINT_NAME) >> 2]!);
    names.set(endpoint, name);
    return name;
  };
  return (name, type, client) => {
    if (k.root !== root) names.clear();
    root = k.root;
    const query = queryOf(name, type, client);
    const resolver = client ?? UNKNOWN;
    slab.u8.fill(0, 0, s.PACKET_SLOT_SIZE);
    slab.u8.set(query, s.PACKET_SLOT_SIZE);
    slab.u8.set(resolver, s.PACKET_SLOT_CLIENT);
    slab.u8[s.PACKET_SLOT_FAMILY] = resolver.length === 4 ? 4 : 6;
    slab.u8[s.PACKET_SLOT_TRANSPORT] = transports.UDP;
    slab.u32[s.PACKET_SLOT_SIZE_IN >> 2] = query.length;
    slab.u32[s.PACKET_SLOT_ROOM >> 2] = UDP_SIZE_MAX;
    k.picked.planAt = -1;
    k.picked.count = 0;
    answer(k, slab, 0);
    const { picked } = k;
    if (picked.planAt < 0) return null;
    return {
      endpoints: Array.from(picked.endpoints.subarray(0, picked.count), nameOf),
      scope: picked.scope,
      region: picked.region,
      allDown: picked.allDown !== 0,
    };
  };
}

/** Queries in wire form. Their last octets are the client, so that one serves for all clients. */
function createQuestions() {
  const questions = new Map<string, Uint8Array>();
  return (name: string, type: string, client: Uint8Array | null): Uint8Array => {
    const bits = (client?.length ?? 0) * 8;
    const key = `${name} ${type} ${bits}`;
    let query = questions.get(key);
    if (query === undefined) {
      const ecs = client === null ? {} : { ecs: bits === 32 ? "0.0.0.0/32" : "::/128" };
      query = composeQuery({ name, type, ...ecs });
      if (questions.size >= QUESTIONS_MAX) questions.clear();
      questions.set(key, query);
    }
    if (client !== null) query.set(client, query.length - client.length);
    return query;
  };
}
