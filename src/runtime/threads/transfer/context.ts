// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the context that the transfer thread gives to each handler (transfers, NOTIFY, UPDATE,
 * forwarding): the table, the store, the log, the configuration ("wanted") and the way to the
 * control thread.
 */
import type { ListChanges } from "../../../base/common/sorted-list.ts";
import type { TsigKey } from "../../../dns/protocol/tsig.ts";
import type { ListenAddress } from "../../../state/config/listen.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import type { Remote } from "../../../steering/resource/types.ts";
import type { Memory } from "../../dataplane/memory.ts";
import type { AskSent, CopyQuestion, TransferReport } from "../../dataplane/transfer-link.ts";
import type { TransferWanted, WantedZone } from "../../dataplane/transfer-wanted.ts";
import type { Log } from "../../telemetry/log.ts";
import type { Asked } from "./questions.ts";
import type { StoreLog } from "./store-log.ts";
import type { TableWatch } from "./table-watch.ts";

/** The changes to the configured zones. */
export interface WantedChanges extends ListChanges<WantedZone> {
  /** `put` has all zones, as after a start of either thread. */
  readonly isWhole: boolean;
}

export interface TransferContext extends Asked {
  readonly memory: Memory;
  readonly watch: TableWatch;
  readonly log: Log;
  readonly store: StoreReader;
  readonly storeLog: StoreLog;
  readonly stateFolder: string;
  readonly udpSizeMax: number;
  readonly isFollower: boolean;
  /** The addresses on which this server answers. */
  readonly listen: readonly ListenAddress[];
  /**
   * Only on a follower: passes a signed UPDATE to the cluster, and returns its reply, or null if
   * there is none.
   */
  readonly passUpdate?: (octets: Uint8Array) => Promise<Uint8Array | null>;
  /** In a cluster: asks the voters for a piece of a secondary zone. */
  readonly askCopy?: (question: CopyQuestion) => Promise<unknown>;
  /** Only on a voter: asks all servers and followers which serials they have sent. */
  readonly askSent?: AskSent;
  /** The current configuration, as the control thread has sent it. */
  wanted(): TransferWanted;
  /** Finds the configuration of a zone by its apex, as text in lower case. */
  zoneOf(apex: string): WantedZone | undefined;
  remoteOf(id: string): Remote | undefined;
  /** Finds a TSIG key by its name, in wire format and lower case. */
  keyOf(name: Uint8Array): TsigKey | null;
  count(counter: number, by?: number): void;
  /**
   * Sends a report to the control thread. It is lost if there is none at the moment; the next one
   * asks again.
   */
  report(report: TransferReport): void;
}
