// SPDX-License-Identifier: Apache-2.0
/** The store of a cluster as the transfer thread asks it, over Raft (raft-replica.ts) or etcd (etcd-replica.ts). */
import type { StoreStanding } from "../../state/revision/served.ts";
import { type Made, servedUpTo } from "../../state/store/progress.ts";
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
  | { readonly method: "served"; readonly change: Made };

/** Over the socket of the cluster. The reply has the same id, and may overtake others. */
export interface ReplicaQuestion {
  readonly kind: "store";
  readonly id: number;
  readonly call: ReplicaCall;
}

export interface Replica {
  confirm(): Promise<void>;
  apply(batch: Uint8Array): Promise<readonly Result[]>;
  readonly serving: Serving;
}

export function answerCall(replica: Replica, call: ReplicaCall): Promise<unknown> {
  if (call.method === "confirm") return replica.confirm();
  return call.method === "apply" ? replica.apply(call.batch) : replica.serving.served(call.change);
}

/** For the status of this server. */
export function storeStanding(file: Pick<StoreFile, "head" | "isShared">): StoreStanding {
  const { version, digest } = file.head();
  return { version, digest: digest.toString(16).padStart(12, "0"), isShared: file.isShared() };
}

/** Why a server with this status is not waited for; "" if it is. */
export function absenceOf(status: Served | undefined): string {
  if (status === undefined) return UNREACHABLE;
  if (status.store === undefined)
    return "it runs an earlier version, which does not receive changes made at run time";
  return status.diskTrouble ?? "";
}

export function storeFigures(file: StoreFile, serving: Serving): Partial<Figures> {
  const { version } = file.head();
  const served = servedUpTo(serving.own().progress);
  return {
    storeVersion: version,
    storeShared: file.isShared() ? 1 : 0,
    storeMissing: Math.max(0, serving.latest() - version),
    storeLag: Math.max(version, serving.latest()) - served,
  };
}
