// SPDX-License-Identifier: Apache-2.0
/**
 * The interface through which the transfer thread uses the replicated store of a cluster.
 * raft-replica.ts implements it for Raft, and etcd-replica.ts for etcd.
 */
import type { StoreSyncStatus } from "../../state/revision/served.ts";
import { type StoredChange, servedUpTo } from "../../state/store/progress.ts";
import type { Result } from "../../state/store/transaction.ts";
import { UNREACHABLE } from "../publish/follower-progress.ts";
import type { Figures } from "../thread/figures.ts";
import type { Served } from "../thread/status.ts";
import type { StoreFile } from "./file.ts";
import type { Serving } from "./serving.ts";

/** The methods of `StoreBackend` (src/runtime/threads/transfer/store-log.ts). */
export type ReplicaCall =
  | { readonly method: "confirm" }
  | { readonly method: "apply"; readonly batch: Uint8Array }
  | { readonly method: "served"; readonly change: StoredChange };

/**
 * A request on the socket of the cluster thread. The reply has the same id, and may overtake
 * others.
 */
export interface ReplicaQuestion {
  readonly kind: "store";
  readonly id: number;
  readonly call: ReplicaCall;
}

export interface Replica {
  /** Resolves when the local file has every change that was committed before the call. */
  confirm(): Promise<void>;
  /** Commits a batch, and returns the result of each of its transactions. */
  apply(batch: Uint8Array): Promise<readonly Result[]>;
  readonly serving: Serving;
}

export function answerCall(replica: Replica, call: ReplicaCall): Promise<unknown> {
  if (call.method === "confirm") return replica.confirm();
  return call.method === "apply" ? replica.apply(call.batch) : replica.serving.served(call.change);
}

export function describeStoreStatus(file: Pick<StoreFile, "head" | "isShared">): StoreSyncStatus {
  const { version, digest } = file.head();
  return { version, digest: digest.toString(16).padStart(12, "0"), isShared: file.isShared() };
}

/** Returns why changes do not wait for a server with this status; "" if they do. */
export function findAbsenceReason(status: Served | undefined): string {
  if (status === undefined) return UNREACHABLE;
  return status.diskTrouble ?? "";
}

export function collectStoreFigures(file: StoreFile, serving: Serving): Partial<Figures> {
  const { version } = file.head();
  const served = servedUpTo(serving.own().progress);
  return {
    storeVersion: version,
    storeShared: file.isShared() ? 1 : 0,
    storeMissing: Math.max(0, serving.latest() - version),
    storeLag: Math.max(version, serving.latest()) - served,
  };
}
