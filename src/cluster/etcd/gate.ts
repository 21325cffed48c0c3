// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a server away from etcd until the data of its cluster is below the prefix of its protocol.
 * Otherwise it would take the empty prefix for a loss, and write its own copy back, while the
 * servers of another protocol go on with theirs. The state key is written last, and so ends the wait.
 */
import type { Log } from "../../runtime/telemetry/log.ts";
import { describeSplit, type OtherVersion, PROTOCOL } from "../protocol.ts";
import type { StoreFile } from "../store/file.ts";
import type { EtcdClient } from "./client.ts";
import { EtcdError } from "./gateway.ts";
import { stateKey } from "./state-copy.ts";

export interface MoveOptions {
  readonly name: string;
  readonly stateFolder: string;
  readonly client: EtcdClient;
  /** As configured. */
  readonly prefix: string;
  readonly storeFile: StoreFile;
  readonly log: Log;
  readonly signal: AbortSignal;
}

/** Tries to move the data (src/migrations). Returns the servers that it waits for; none after the move. */
export type MoveData = (options: MoveOptions) => Promise<readonly OtherVersion[]>;

/** The gRPC code. Callers repeat no request that has failed with an `EtcdError`. */
const FAILED_PRECONDITION = 9;

export const protocolPrefix = (prefix: string): string => `${prefix}/protocol-${PROTOCOL}`;

export type Gate = ReturnType<typeof createGate>;

export function createGate(options: Omit<MoveOptions, "signal">, move: MoveData) {
  const { client } = options;
  const prefix = protocolPrefix(options.prefix);
  const stopped = new AbortController();
  let awaited: readonly OtherVersion[] = [];
  // The running attempt, or the one that has succeeded.
  let opening: Promise<void> | null = null;

  const open = async (): Promise<void> => {
    const hasState = (await client.list(stateKey(prefix), true)).keys.length > 0;
    awaited = hasState ? [] : await move({ ...options, signal: stopped.signal });
    if (awaited.length > 0) throw new EtcdError(FAILED_PRECONDITION, describeSplit(awaited));
  };

  const gated =
    <Values extends unknown[], T>(request: (...values: Values) => Promise<T>) =>
    async (...values: Values): Promise<T> => {
      opening ??= open().catch((error) => {
        opening = null;
        throw error;
      });
      await opening;
      return request(...values);
    };

  // Leases and watches only follow a request that has passed.
  const { get, list, range, change } = client;
  return {
    prefix,
    client: {
      ...client,
      get: gated(get),
      list: gated(list),
      range: gated(range),
      change: gated(change),
    } satisfies EtcdClient,
    awaited: () => awaited,
    /** Interrupts a move. */
    close: (): void => stopped.abort(),
  };
}
