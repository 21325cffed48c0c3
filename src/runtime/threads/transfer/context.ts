// SPDX-License-Identifier: Apache-2.0
/** What the handlers of the transfer thread share. */
import type { ListChanges } from "../../../base/common/sorted-list.ts";
import type { TsigKey } from "../../../dns/protocol/tsig.ts";
import type { ListenAddress } from "../../../state/config/listen.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import type { Remote } from "../../../steering/resource/types.ts";
import type { Memory } from "../../dataplane/memory.ts";
import type {
  CopyQuestion,
  TransferReport,
  TransferWanted,
  WantedZone,
} from "../../dataplane/transfer-link.ts";
import type { Log } from "../../telemetry/log.ts";
import type { Asked } from "./questions.ts";
import type { StoreLog } from "./store-log.ts";
import type { TableWatch } from "./table-watch.ts";

/** How the wanted zones differ from those before. */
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
  /** Where this server answers. */
  readonly listen: readonly ListenAddress[];
  /** Of a follower: has the cluster handle a signed UPDATE, and gives its reply; null if there is none. */
  readonly passUpdate?: (octets: Uint8Array) => Promise<Uint8Array | null>;
  /** In a cluster: asks the voters for a piece of a secondary zone. */
  readonly askCopy?: (question: CopyQuestion) => Promise<unknown>;
  wanted(): TransferWanted;
  /** What is wanted of a zone, by its apex as text in lower case. */
  zoneOf(apex: string): WantedZone | undefined;
  remoteOf(id: string): Remote | undefined;
  /** Keys by their name, as octets in lower case. */
  keyOf(name: Uint8Array): TsigKey | null;
  count(counter: number, by?: number): void;
  /** Sends it to the control thread; lost if there is none at the moment, which then asks anew. */
  report(report: TransferReport): void;
}
