// SPDX-License-Identifier: Apache-2.0
/**
 * A small client for etcd v3, with only the features that the cluster needs: transactions, watches
 * and leases.
 *
 * It uses the JSON gateway, which every etcd since 3.4 has on its client port: keys and values are
 * base64, and a watch is a response that does not end. So no gRPC library is needed.
 *
 * Invariants
 *   E1  Every request ends, after REQUEST_MS for each endpoint at most: a frozen etcd keeps its
 *       connections open.
 *   E2  A request is repeated at the next endpoint even if the first one may have carried it out.
 *       Callers must therefore use transactions that compare the keys they change.
 *   E3  No error contains a password.
 *   E4  A watch ends when its endpoint has not answered another request.
 *   E5  Only status 200 without an error is a success. The form of errors differs between versions.
 *   E6  A token is not used again after a request without an answer: an etcd that was restored from
 *       a snapshot lets requests with a newer token wait.
 */
import type { IncomingMessage } from "node:http";
import {
  createCaller,
  type EtcdSettings,
  type JsonKey,
  type JsonResponse,
  parseResponse,
  type WatchResponse,
} from "./gateway.ts";

export interface EtcdKey {
  readonly key: string;
  readonly value: Uint8Array;
  /** The revision of etcd at which the key was last modified. */
  readonly modified: number;
}

export interface EtcdRange {
  readonly keys: readonly EtcdKey[];
  /** The revision of etcd at the time of the read. */
  readonly revision: number;
}

export interface EtcdPut {
  readonly key: string;
  readonly value: Uint8Array;
  /** The id of a lease. etcd deletes the key when that lease ends. */
  readonly lease?: string;
}

/**
 * A condition of a transaction: the key was last modified at this revision (0: it does not exist),
 * or it has this value.
 */
export type EtcdComparison =
  | { readonly key: string; readonly modified: number }
  | { readonly key: string; readonly value: Uint8Array };

export interface EtcdChange {
  /** Nothing changes unless `compare` and all of `alsoCompare` hold. */
  readonly compare?: EtcdComparison;
  readonly alsoCompare?: readonly EtcdComparison[];
  readonly puts: readonly EtcdPut[];
  readonly removedPrefixes?: readonly string[];
  /** Removes the keys from `from` (inclusive) to `to` (exclusive). */
  readonly removedRanges?: readonly (readonly [from: string, to: string])[];
}

export interface EtcdEvent extends EtcdKey {
  readonly isRemoved: boolean;
}

export interface EtcdClient {
  get(key: string): Promise<EtcdRange>;
  list(prefix: string, namesOnly?: boolean): Promise<EtcdRange>;
  /** Lists up to `limit` keys from `from` (inclusive) to `to` (exclusive). */
  range(from: string, to: string, limit: number): Promise<readonly EtcdKey[]>;
  /** Runs a transaction. Returns false if a comparison fails. */
  change(change: EtcdChange): Promise<boolean>;
  /** Creates a lease and returns its id. */
  grant(seconds: number): Promise<string>;
  /** Renews a lease. Returns false if it has expired. */
  keepAlive(lease: string): Promise<boolean>;
  revoke(lease: string): Promise<void>;
  /** Reports changes of keys with this prefix, from `revision` on. Rejects when the watch ends. */
  watch(
    prefix: string,
    revision: number,
    onEvents: (events: readonly EtcdEvent[]) => void,
    signal: AbortSignal,
  ): Promise<never>;
  /**
   * The current time at etcd, from the Date header of its latest fast response. UNIX time in
   * milliseconds, accurate to a second; null before the first such response.
   */
  time(): number | null;
  close(): void;
}

/** The most keys in one response. */
const LIST_MAX = 5000;

export function createEtcdClient(settings: EtcdSettings): EtcdClient {
  const { call, open, time, close } = createCaller(settings);
  const requestRange = async (body: object): Promise<JsonResponse> => call("kv/range", body);

  return {
    async get(key) {
      return rangeFromJson(await requestRange({ key: base64(key) }));
    },
    async list(prefix, namesOnly = false) {
      const keys: EtcdKey[] = [];
      let from = base64(prefix);
      for (;;) {
        const bounds = {
          range_end: encodePrefixEnd(prefix),
          limit: LIST_MAX,
          keys_only: namesOnly,
        };
        const response = await requestRange({ key: from, ...bounds });
        const page = rangeFromJson(response);
        for (const key of page.keys) keys.push(key);

        if (!response.more) return { keys, revision: page.revision };
        // The next page starts just after the last key: no key sorts between "a" and "a\0".
        from = base64(`${page.keys.at(-1)!.key}\0`);
      }
    },
    async change(change) {
      return (await call("kv/txn", changeToTransaction(change))).succeeded === true;
    },
    async grant(seconds) {
      return (await call("lease/grant", { TTL: String(seconds) })).ID!;
    },
    async keepAlive(lease) {
      return Number((await call("lease/keepalive", { ID: lease })).result?.TTL ?? 0) > 0;
    },
    async revoke(lease) {
      await call("lease/revoke", { ID: lease });
    },
    async range(from, to, limit) {
      return rangeFromJson(await requestRange({ key: base64(from), range_end: base64(to), limit }))
        .keys;
    },
    async watch(prefix, revision, onEvents, signal) {
      const range = {
        key: base64(prefix),
        range_end: encodePrefixEnd(prefix),
        start_revision: `${revision}`,
      };

      try {
        const response = await open("watch", { create_request: range }, signal);
        for await (const line of readLines(response)) {
          const { result = {} } = parseResponse(line, response.statusCode);
          if (result.canceled) throw new Error(describeWatchEnd(result));
          const { events = [] } = result;
          onEvents(
            events.map(({ type, kv }) => ({ ...keyFromJson(kv), isRemoved: type === "DELETE" })),
          );
        }
      } catch (error) {
        // An abort or a reset is a normal end of the connection, which is reported below.
        const { name, code } = error as NodeJS.ErrnoException;
        if (name !== "AbortError" && code !== "ECONNRESET") throw error;
      }

      throw new Error("the connection to etcd has ended");
    },
    time,
    close,
  };
}

function changeToTransaction(change: EtcdChange): object {
  const { compare, alsoCompare = [], puts, removedPrefixes = [], removedRanges = [] } = change;
  const success = [
    ...puts.map(({ key, value, lease }) => ({
      request_put: { key: base64(key), value: base64(value), ...(lease && { lease }) },
    })),
    ...removedPrefixes.map((prefix) => ({
      request_delete_range: { key: base64(prefix), range_end: encodePrefixEnd(prefix) },
    })),
    ...removedRanges.map(([from, to]) => ({
      request_delete_range: { key: base64(from), range_end: base64(to) },
    })),
  ];

  const compared = [...(compare ? [compare] : []), ...alsoCompare].map((comparison) =>
    "value" in comparison
      ? { key: base64(comparison.key), target: "VALUE", value: base64(comparison.value) }
      : { key: base64(comparison.key), target: "MOD", mod_revision: String(comparison.modified) },
  );

  return { compare: compared, success };
}

function describeWatchEnd({
  compact_revision: compacted,
  cancel_reason: reason,
}: WatchResponse): string {
  return compacted === undefined
    ? `etcd has ended the watch: ${reason || "no reason given"}`
    : "etcd has compacted the revisions that were asked for";
}

async function* readLines(response: IncomingMessage): AsyncGenerator<string> {
  let rest = "";
  for await (const piece of response.setEncoding("utf8")) {
    const lines = `${rest}${piece}`.split("\n");
    rest = lines.pop()!;
    yield* lines;
  }
  if (rest !== "") yield rest;
}

function rangeFromJson({ kvs = [], header }: JsonResponse): EtcdRange {
  return { keys: kvs.map(keyFromJson), revision: Number(header?.revision ?? 0) };
}

function keyFromJson({ key, value = "", mod_revision: modified = "0" }: JsonKey): EtcdKey {
  return {
    key: Buffer.from(key, "base64").toString(),
    value: Buffer.from(value, "base64"),
    modified: Number(modified),
  };
}

const base64 = (data: string | Uint8Array): string => Buffer.from(data).toString("base64");

/**
 * Returns the first key that sorts after all keys with this prefix. The prefix must end with "/",
 * which "0" follows in ASCII.
 */
export const keyAfter = (prefix: string): string => `${prefix.slice(0, -1)}0`;

/** Returns the first key that sorts after all keys with this prefix, in base64. */
function encodePrefixEnd(prefix: string): string {
  const octets = Buffer.from(prefix);
  octets[octets.length - 1]! += 1;
  return octets.toString("base64");
}
