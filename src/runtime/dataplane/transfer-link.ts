// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the messages between the control thread and the transfer thread, which handles zone
 * transfers, NOTIFY, UPDATE and forwarding. "Wanted" means the configuration that the transfer
 * thread is to follow. Messages of the readers are in slow.ts, and those of the main thread in
 * src/runtime/threads/messages.ts.
 *
 * The order `wanted` has the complete desired state. A restarted thread gets it, and reads the
 * table by itself. So a message that was lost with a thread costs only another look at the table.
 * Later orders `wanted-zones` carry only the zones that differ.
 *
 * Most servers transfer nothing, and a thread takes 15 MiB. So the thread is started only if the
 * configuration needs it (`needsTransfer` of transfer-wanted.ts), or by the first request that the
 * table alone cannot answer.
 */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import type { Repointed } from "../../base/common/chain-end.ts";
import type { Fault } from "../../base/common/faults.ts";
import type { SentPages } from "../../base/common/packed-map.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { ZoneHeader } from "../../serving/table/table-image.ts";
import type { NotifyTask } from "../../serving/transfer/notify.ts";
import type { SentSerial } from "../../serving/transfer/sent-serials.ts";
import type { ChangeResult } from "../../state/documents/documents.ts";
import type { UpstreamStatus } from "../../state/documents/upstreams.ts";
import type { Progress, StoredChange, Unserved } from "../../state/store/progress.ts";
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import type { Result, Row, Transaction } from "../../state/store/transaction.ts";
import type { Remote, Steering } from "../../steering/resource/types.ts";
import type { AliasRecords, TransferWanted, WantedZone } from "./transfer-wanted.ts";
import type { ZoneBasis, ZoneChange } from "./zone-change.ts";

/** In the state folder: journals of zones that are transferred. */
export const JOURNAL_FOLDER = "journal";

/**
 * Names the channel over which the transfer thread and the cluster thread exchange `CopyQuestion`s,
 * so that a server can get its copy of a secondary zone from another server of the cluster.
 */
export const COPY_LINE = "copies of secondary zones";

/**
 * Names the channel between the transfer thread and the control thread of a server in a cluster. The
 * first answers an `AskSent` for this server, and the second for all.
 */
export const SENT_LINE = "sent serials";
export type AskSent = (zones: readonly string[]) => Promise<readonly SentSerial[]>;

/** Asks a voter (a voting server of the cluster) for a piece of a saved secondary zone. */
export interface CopyQuestion {
  readonly kind: "secondary-copy";
  readonly apex: string;
  /** The octets received so far. */
  readonly at: number;
  /** The id of the version, as returned with the first piece. */
  readonly versionId?: number;
  /** A voter that lacks the zone must not ask other voters for it. */
  readonly isLast?: true;
}

/** Control → transfer. */
export type TransferOrder =
  /**
   * The whole configuration of transfers, sent whenever any of it changes. Only this message
   * carries secrets.
   */
  | { readonly kind: "wanted"; readonly wanted: TransferWanted }
  /** Is sent instead of `wanted` when only zones, and `aliases` if given, have changed. */
  | {
      readonly kind: "wanted-zones";
      readonly changes: ListChanges<WantedZone>;
      /** By apex: the `steeredNames` of the zones that have many, and are sent without them. */
      readonly names: ReadonlyMap<string, SentPages<Steering>>;
      readonly aliases?: AliasRecords;
    }
  /** A table was published. */
  | { readonly kind: "published" }
  /** These saved zones belong to no zone any more. Sent after their zones were removed. */
  | { readonly kind: "forget"; readonly files: readonly string[] }
  /** Reply to `check`: all faults of the zone, or null if it could not be checked. */
  | { readonly kind: "checked"; readonly id: number; readonly faults: readonly Fault[] | null }
  /**
   * Reply to `basis`: the version that a change of the zone builds on, or the reason why there is
   * none.
   */
  | { readonly kind: "basis"; readonly id: number; readonly basis: ZoneBasis | string }
  /** Reply to `served`: whether the table has the secondary zone as it was received. */
  | { readonly kind: "served"; readonly id: number; readonly isServed: boolean }
  /** An operator requests an action on a zone. */
  | { readonly kind: "zone"; readonly apex: string; readonly action: TransferAction }
  /** Another server of the cluster has reported that these zones have changed. */
  | { readonly kind: "notified"; readonly zones: NotifiedZones }
  /** How much of the store this server serves. */
  | { readonly kind: "store-progress"; readonly progress: Progress }
  | { readonly kind: "store-call"; readonly id: number; readonly call: StoreCall }
  /** The API changes records of a zone. */
  | {
      readonly kind: "change";
      readonly id: number;
      readonly apex: string;
      readonly change: ZoneChange;
    };

/** Secondary zones, each with the serial of its NOTIFY if that had one. */
export type NotifiedZones = readonly (readonly [apex: string, serial: number | null])[];

/**
 * A call of the store's log (src/runtime/threads/transfer/store-log.ts) by the control thread. The
 * store is the database that keeps the changes made through UPDATE and the API, as rows.
 */
export type StoreCall =
  | { readonly method: "confirm" }
  | { readonly method: "submit"; readonly transaction: Transaction }
  | { readonly method: "served"; readonly change: StoredChange };

/** What each method of a `StoreCall` returns. */
export interface StoreReturns {
  readonly confirm: undefined;
  readonly submit: Result;
  readonly served: readonly Unserved[];
}

/** What an operator may ask of the transfers of one zone. */
export type TransferAction = "refresh" | "retransfer" | "notify" | "flush" | "report";

export interface SentTransfer {
  readonly client: string;
  /** UNIX time. */
  readonly atMs: number;
  /**
   * The first group says what was sent (`current`: the client was up to date). The second group has
   * the reasons for a refusal.
   */
  readonly result:
    | ("axfr" | "ixfr" | "current" | "aborted")
    | ("not-allowed" | "steered" | "no-data" | "busy");
  readonly serial: number | null;
}

/** The latest NOTIFY messages and transfers of a zone to other servers. */
export interface ZoneExchange {
  readonly notified: readonly (Pick<NotifyTask, "state" | "serial" | "tries" | "rcode"> & {
    readonly remote: Remote;
    /** UNIX time. */
    readonly sentAtMs: number | null;
  })[];
  readonly sent: readonly SentTransfer[];
  readonly checked: readonly CheckedSerial[];
}

/** The last answer of a notified secondary to the query for its serial of one zone. */
export interface CheckedSerial {
  /** The id of its remote, or its addresses. */
  readonly name: string;
  /** `waiting`: it has not been asked since the last change. serial-checks.ts explains the others. */
  readonly state: "waiting" | "current" | "late" | "behind" | "unknown";
  readonly serial: number | null;
  readonly error: string | null;
  /** UNIX time; null while it is `waiting`. */
  readonly askedAtMs: number | null;
}

/** The serials of one notified secondary, over all its zones. */
export interface SecondarySummary {
  readonly name: string;
  /** The number of its zones in each state. */
  readonly counts: Readonly<Record<CheckedSerial["state"], number>>;
  /** A few of the zones that are `behind` or `unknown`. */
  readonly examples: readonly (Pick<CheckedSerial, "state" | "serial" | "error"> & {
    readonly apex: string;
  })[];
}

/** Transfer → control. */
export type TransferReport =
  /** Acknowledges an order: its zones are known, and the published table has been seen. */
  | { readonly kind: "seen" }
  /** Asks whether a received version is valid, and may replace the saved one. */
  | {
      readonly kind: "check";
      readonly id: number;
      readonly apex: string;
      readonly version: ZoneVersion;
    }
  /** A client that may transfer the zone was refused, because the zone has steered names. */
  | { readonly kind: "steered-refused"; readonly apex: string; readonly client: string }
  /** A large zone is being received, and will have to be checked. */
  | { readonly kind: "receiving-large" }
  /** Before a zone is changed: asks for the `ZoneBasis` of the version that is served. */
  | { readonly kind: "basis"; readonly id: number; readonly apex: string }
  /** Before an IXFR: asks whether the table has the version that the differences build on. */
  | { readonly kind: "served"; readonly id: number; readonly apex: string }
  /** These secondary zones have new saved versions, which are in `pack` or are to be compiled. */
  | {
      readonly kind: "zones-saved";
      readonly apexes: readonly string[];
      readonly pack?: ReceivedPack;
    }
  /** This version could not be saved, and is to be compiled from memory. */
  | { readonly kind: "zone-unsaved"; readonly apex: string; readonly version: ZoneVersion }
  /** A difference is saved. If `edit` cannot be used, the zone is to be compiled. */
  | { readonly kind: "zone-edited"; readonly apex: string; readonly edit: ReceivedEdit }
  /** Reply to the action `flush`. `reason` is null on success. */
  | { readonly kind: "flushed"; readonly apex: string; readonly reason: string | null }
  /** The answer to the action `report`. */
  | { readonly kind: "exchange"; readonly apex: string; readonly exchange: ZoneExchange }
  /** All notified secondaries, or the worst of very many. It is sent whenever it changes. */
  | { readonly kind: "serials-checked"; readonly list: readonly SecondarySummary[] }
  /** For the audit log: the rights of a key have refused an UPDATE, or one from a follower has changed the zone. */
  | {
      readonly kind: "update-audited";
      readonly apex: string;
      readonly key: string;
      readonly from: string;
      readonly follower?: string | undefined;
      /** Null if the change was made. */
      readonly denial: string | null;
      /** The names and types that it was to change. */
      readonly rrsets: string;
    }
  /**
   * A change has removed names. Only the control thread can check them against the ALIAS records of
   * all zones.
   */
  | { readonly kind: "names-ended"; readonly apex: string; readonly aliases: AliasEffects }
  /**
   * A change has pointed names elsewhere. Only the control thread can check them against the
   * answers of policies.
   */
  | { readonly kind: "repointed"; readonly apex: string; readonly names: readonly Repointed[] }
  /**
   * An UPDATE is served, and needs checks that involve other zones. `targets` lists its new ALIAS
   * records.
   */
  | {
      readonly kind: "updated";
      readonly apex: string;
      readonly targets: readonly (readonly [owner: string, target: string])[];
    }
  /** These rows of zones are going to disk. They may never get there. */
  | { readonly kind: "store-writing"; readonly rows: readonly Row[] }
  /** This thread has written the file of the store. */
  | { readonly kind: "store-changed" }
  /** The result of a call; `error` is "" unless it has failed. */
  | {
      readonly kind: "store-returned";
      readonly id: number;
      readonly value: unknown;
      readonly error: string;
    }
  /** The result of a change through the API. */
  | { readonly kind: "changed"; readonly id: number; readonly result: ChangeResult }
  /** This server has accepted a NOTIFY for these zones. */
  | { readonly kind: "notified"; readonly zones: NotifiedZones }
  /** A secondary zone has expired, or is valid again. */
  | { readonly kind: "zone-expired"; readonly apex: string; readonly expired: boolean }
  /**
   * A resolver has asked for a name below the agent domain (RFC 9567). Browsers look up unique
   * names there, which links them to their resolvers. `name` is the first label, and `client` the
   * resolver's address in 4 or 16 octets.
   */
  | { readonly kind: "name-asked"; readonly name: string; readonly client: Uint8Array }
  /**
   * The status of the upstream resolvers of forwarded zones, sent shortly after queries to them.
   */
  | { readonly kind: "upstreams"; readonly list: readonly UpstreamStatus[] }
  /** The status of secondary zones, sent whenever it changes. */
  | {
      readonly kind: "secondaries";
      /** Those that have changed; after an order `wanted`, all. */
      readonly list: readonly SecondaryStatus[];
      /** Apexes of zones that are no longer secondaries. */
      readonly removed: readonly string[];
    };

/** Small secondary zones in compiled form (src/serving/table/packed-zone.ts). */
export interface ReceivedPack {
  readonly octets: Uint8Array;
  /** Each takes [at, end) of `octets`. `stamp` is that of its saved version. */
  readonly zones: readonly {
    readonly apex: string;
    readonly file: string;
    readonly stamp: string;
    readonly at: number;
    readonly end: number;
  }[];
}

/** The compiled form of a secondary zone after an IXFR was applied to it. */
export interface ReceivedEdit {
  /** The version that was edited. */
  readonly before: Pick<ZoneHeader, "shardDigests" | "denialDigests">;
  /** With the changed segments only, and without the ids of its policies. */
  readonly built: BuiltZone;
  /** That of the saved version, with this difference. */
  readonly stamp: string;
}

/** The status of one secondary zone. Times are Unix time in milliseconds. */
export interface SecondaryStatus {
  readonly apex: string;
  /** Serial of the local copy; null if there is none. */
  readonly serial: number | null;
  /** The request in progress: a SOA query, an IXFR (`steps`) or an AXFR (`whole`). */
  readonly busy: "nothing" | "soa" | "steps" | "whole";
  /** Id of the primary that sends the zone, or that sent or confirmed it last. */
  readonly primary: string;
  /** When a primary last confirmed that the local copy is current. */
  readonly confirmedAt: number | null;
  readonly nextAt: number;
  readonly expiresAt: number | null;
  readonly expired: boolean;
  readonly lastError: string | null;
  /** There is no local copy, and every source has failed. */
  readonly isUnavailable?: boolean;
}
