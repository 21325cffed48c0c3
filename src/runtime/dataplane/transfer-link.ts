// SPDX-License-Identifier: Apache-2.0
/**
 * The messages between the transfer thread and the control thread, defined once for both ends.
 * Those of the readers are in slow.ts, those of the main thread in src/runtime/threads/messages.ts.
 *
 * Messages carry the complete desired state and not changes. A restarted thread gets all of it, and
 * reads the table by itself. So a message that was lost with a thread costs only another look at
 * the table.
 *
 * Most servers transfer nothing, and a thread takes 15 MiB. So the thread is started only if the
 * configuration needs it (`needsTransfer`), or by the first request that the table alone cannot
 * answer.
 */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import type { Repointed } from "../../base/common/chain-end.ts";
import type { Fault } from "../../base/common/faults.ts";
import type { SentPages } from "../../base/common/packed-map.ts";
import type { ListChanges, SortedList } from "../../base/common/sorted-list.ts";
import type { ResourceRecord } from "../../dns/protocol/message.ts";
import type { TsigAlgorithm } from "../../dns/protocol/tsig.ts";
import type { ReceivedValue } from "../../dns/zone/received.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { Room } from "../../serving/table/room.ts";
import type { ZoneHeader } from "../../serving/table/table-image.ts";
import type { Flattened } from "../../serving/transfer/hints.ts";
import type { NotifyTask } from "../../serving/transfer/notify.ts";
import type { ChangeResult } from "../../state/documents/documents.ts";
import type { UpstreamStatus } from "../../state/documents/upstreams.ts";
import type { Author } from "../../state/store/history-rows.ts";
import type { FoundJournal } from "../../state/store/journal-rows.ts";
import type { Made, Progress, Unserved } from "../../state/store/progress.ts";
import type { Result, Transaction } from "../../state/store/transaction.ts";
import type {
  Forwarding,
  Remote,
  Rights,
  SteeredNames,
  Steering,
  Zone,
  ZoneTransfer,
} from "../../steering/resource/types.ts";

/** In the state folder: journals of zones that are transferred. */
export const JOURNAL_FOLDER = "journal";

/** The subject of the line between the transfer thread and the cluster thread. */
export const COPY_LINE = "copies of secondary zones";

/** Asks a voter for a piece of the file of a secondary zone. */
export interface CopyQuestion {
  readonly kind: "secondary-copy";
  readonly apex: string;
  /** Octets that have come before. */
  readonly at: number;
  /** As in the first piece. */
  readonly fileId?: string;
  /** The voter is not to ask others. */
  readonly isLast?: true;
}

/** Whether one of these zones is sent, received, announced, updated, forwarded or queried with a key. */
export function needsTransfer(zones: readonly Pick<Zone, "transfer" | "forward">[]): boolean {
  return zones.some(({ transfer, forward }) => {
    const { allowTransfer, allowUpdate, notify, notifyNs, primaries } = transfer;
    const rows = allowTransfer.length + allowUpdate.length + notify.length + primaries.length;
    const hasQueryKey = transfer.allowQuery?.some(({ key }) => key !== null) === true;
    return hasQueryKey || forward !== undefined || notifyNs !== undefined || rows > 0;
  });
}

/** Control → transfer. */
export type TransferOrder =
  /** All that is wanted of transfers, whenever any of it changes. Secrets pass here and nowhere else. */
  | { readonly kind: "wanted"; readonly wanted: TransferWanted }
  /** The same where only zones, and `aliases` if given, differ from what was wanted last. */
  | {
      readonly kind: "wanted-zones";
      readonly changes: ListChanges<WantedZone>;
      /** By apex: the `steeredNames` of the zones that have many, and are sent without them. */
      readonly names: ReadonlyMap<string, SentPages<Steering>>;
      readonly aliases?: AliasRecords;
    }
  /** A table was published. */
  | { readonly kind: "published" }
  /** These files belong to no zone any more. Sent after their zones were removed. */
  | { readonly kind: "forget"; readonly files: readonly string[] }
  /** What is wrong with a zone that was to be checked, errors and all; null if it cannot be said. */
  | { readonly kind: "checked"; readonly id: number; readonly faults: readonly Fault[] | null }
  /** What a change of a zone can be prepared against, or why there is nothing. */
  | { readonly kind: "basis"; readonly id: number; readonly basis: ZoneBasis | string }
  /** Whether the table has a secondary as it was received. */
  | { readonly kind: "served"; readonly id: number; readonly isServed: boolean }
  /** An operator asks something of a zone. */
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

/** A call of the store's log (src/runtime/threads/transfer/store-log.ts) by the control thread. */
export type StoreCall =
  | { readonly method: "confirm" }
  | { readonly method: "submit"; readonly transaction: Transaction }
  | { readonly method: "served"; readonly change: Made };

export interface StoreReturns {
  readonly confirm: undefined;
  readonly submit: Result;
  readonly served: readonly Unserved[];
}

/** A change of records as the API asks for it: all of it is made, or nothing. */
export interface ZoneChange {
  /** The serial that the zone must have; null for any. */
  readonly serial: number | null;
  /** RRsets as they are to be; one without records goes. */
  readonly sets: readonly RRset[];
  /** None of the sets may exist yet. */
  readonly onlyNew?: boolean;
  /** Sets that must have this `baseOf` now. */
  readonly expected?: readonly (Pick<RRset, "owner" | "type"> & { readonly tag: string })[];
  /** Single records, as in the update section of an UPDATE (RFC 2136 §2.5). */
  readonly records: readonly ResourceRecord[];
  /** The client, for the log. */
  readonly by: string;
  /** A set that no query would get, as below a delegation, is stored with a warning. */
  readonly allowsHidden?: boolean;
  /** Of a change by a person or a client, which is reviewed and can be undone. */
  readonly author?: Author;
  /** Of the caller. Checks and review then ignore the zones that it may not read. */
  readonly rights?: Rights | undefined;
  /** It is refused if the review finds a harm. */
  readonly refusesHarm?: boolean;
  /** The control thread has found no harm in the `repointed` of an earlier refusal. */
  readonly allowsRepointed?: boolean;
  /** It is only checked. */
  readonly dryRun?: boolean;
  /** Other rows of the store, written in the same transaction, also if no record changes. */
  readonly also?: Transaction;
  /** The steered names of the zone once `also` is made, if that changes them. */
  readonly steered?: SteeredNames;
  /** A SOA in `sets` need not have a newer serial: it gets the next one. */
  readonly anySerial?: boolean;
  /** The store is to have the serial in force, even without a change: any later file gets a newer one. */
  readonly pin?: true;
  /** The serial is to be newer than this one, even without a change. */
  readonly serialAbove?: number;
}

/** What an operator may ask of the transfers of one zone. */
export type TransferAction = "refresh" | "retransfer" | "notify" | "flush" | "report";

export interface SentTransfer {
  readonly client: string;
  /** UNIX time. */
  readonly atMs: number;
  readonly result:
    | ("axfr" | "ixfr" | "current" | "aborted")
    | ("not-allowed" | "steered" | "no-data" | "busy");
  readonly serial: number | null;
}

/** What other servers last got of a zone. */
export interface ZoneExchange {
  readonly notified: readonly (Pick<NotifyTask, "state" | "serial" | "tries" | "rcode"> & {
    readonly remote: Remote;
    /** UNIX time. */
    readonly sentAtMs: number | null;
  })[];
  readonly sent: readonly SentTransfer[];
}

/** Transfer → control. */
export type TransferReport =
  /** An order was carried out: its zones are known, what was published is seen. */
  | { readonly kind: "seen" }
  /** A zone was received into `text`: is it one that may take the place of its file? */
  | {
      readonly kind: "check";
      readonly id: number;
      readonly apex: string;
      readonly text: ReceivedText;
      /** The records of the text, if they need not be scanned. */
      readonly value?: ReceivedValue | undefined;
    }
  /** A client that may transfer the zone was refused, because the zone has steered names. */
  | { readonly kind: "steered-refused"; readonly apex: string; readonly client: string }
  /** A large zone is being received, and will have to be checked. */
  | { readonly kind: "receiving-large" }
  /** A zone is to be changed: what is it served from? */
  | { readonly kind: "basis"; readonly id: number; readonly apex: string }
  /** Differences of a secondary are to be fetched: does the table have what they build on? */
  | { readonly kind: "served"; readonly id: number; readonly apex: string }
  /** A zone is to be compiled: from its file, or from `unsaved` if the disk did not take that. */
  | {
      readonly kind: "zone-written";
      readonly apex: string;
      readonly unsaved?: Uint8Array;
      /** The result of that compilation, if it can be used. */
      readonly edit?: ReceivedEdit;
    }
  /** A flush was asked for: it is done, or why it is not. */
  | { readonly kind: "flushed"; readonly apex: string; readonly reason: string | null }
  /** The answer to the action `report`. */
  | { readonly kind: "exchange"; readonly apex: string; readonly exchange: ZoneExchange }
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
  /** A change has ended names. Only the control thread knows the ALIAS records of all zones. */
  | { readonly kind: "names-ended"; readonly apex: string; readonly aliases: AliasEffects }
  /** Nor does any other thread know what policies answer. */
  | { readonly kind: "repointed"; readonly apex: string; readonly names: readonly Repointed[] }
  /** An UPDATE is served that may have findings which need other zones. `targets`: of its new ALIAS records. */
  | {
      readonly kind: "updated";
      readonly apex: string;
      readonly targets: readonly (readonly [owner: string, target: string])[];
    }
  /** This thread has written the file of the store. */
  | { readonly kind: "store-changed" }
  /** The result of a call; `error` is "" unless it has failed. */
  | {
      readonly kind: "store-returned";
      readonly id: number;
      readonly value: unknown;
      readonly error: string;
    }
  /** What came of a change over the API. */
  | { readonly kind: "changed"; readonly id: number; readonly result: ChangeResult }
  /** This server has accepted a NOTIFY for these zones. */
  | { readonly kind: "notified"; readonly zones: NotifiedZones }
  /** A zone may be served no longer, or may be again. */
  | { readonly kind: "zone-expired"; readonly apex: string; readonly expired: boolean }
  /** A resolver has asked for a name below the agent domain: its first label, and 4 or 16 octets. */
  | { readonly kind: "name-asked"; readonly name: string; readonly client: Uint8Array }
  /** How the resolvers of forwarded zones fare, a moment after some were asked. */
  | { readonly kind: "upstreams"; readonly list: readonly UpstreamStatus[] }
  /** How the secondaries fare, whenever something of it has changed. */
  | {
      readonly kind: "secondaries";
      /** Those that have changed; after an order `wanted`, all. */
      readonly list: readonly SecondaryStatus[];
      /** Apexes of zones that are no secondaries any more. */
      readonly removed: readonly string[];
    };

/** A secondary as an incremental transfer has changed it. */
export interface ReceivedEdit {
  /** The version that was edited. */
  readonly before: Pick<ZoneHeader, "shardDigests" | "denialDigests">;
  /** With the changed segments only, and without the ids of its policies. */
  readonly built: BuiltZone;
}

/** The master file of a received zone: its path, or its octets if it could not be written. */
export type ReceivedText = string | Uint8Array;

/** What a version of a zone was made from. */
export interface ZoneBasis {
  /** Digest of its file, as the store has it; null if a journal of an earlier version is on top of it. */
  readonly file: string | null;
  /** The version of the store that had last changed the zone, 0 for none; and the resets of that store. */
  readonly version: number;
  readonly resets: number;
  /** The serial in the store, null without rows; and the serial of this version. */
  readonly counter: number | null;
  readonly serial: number;
  /** A journal of an earlier version that has not been moved away. */
  readonly journal?: FoundJournal;
  /** The rows belong to another file, or to another serial. */
  readonly rebase?: Rebase;
  /** The following are given only to the transfer thread. In a cluster: the revision in force. */
  readonly revision?: number | undefined;
  /** Digest of another file of the zone that is being rolled out. */
  readonly staged?: string | undefined;
  /** The file has changed since, and was refused. */
  readonly isStale?: boolean;
  /** Why later rows are not served. */
  readonly trouble?: string | undefined;
  readonly room?: Room;
}

/** What has to be written so that the rows of a zone belong to its changed file. */
export interface Rebase {
  /** As it is written in the file. */
  readonly fileSerial: number;
  /** Keys of the RRsets that give way to the file. */
  readonly dropped: readonly string[] | "all";
  /** Other rows of the zone to write (src/state/store/packed-puts.ts). Not given by version 0.3.0. */
  readonly puts?: readonly string[];
  /** RRsets are among them. */
  readonly isMerged?: boolean;
  /** Only one server of a cluster is to send it, and only to the store. */
  readonly isLarge?: boolean;
}

/** How one secondary fares. Times are milliseconds of UNIX time. */
export interface SecondaryStatus {
  readonly apex: string;
  /** Of what we have; null without. */
  readonly serial: number | null;
  readonly busy: "nothing" | "soa" | "steps" | "whole";
  /** Id of the primary that sends the zone, or that sent or confirmed it last. */
  readonly primary: string;
  /** When a primary last confirmed what we have. */
  readonly confirmedAt: number | null;
  readonly nextAt: number;
  readonly expiresAt: number | null;
  readonly expired: boolean;
  readonly lastError: string | null;
  /** It has no version, and every source has been tried in vain. */
  readonly isUnavailable?: boolean;
}

export interface TransferWanted {
  readonly keys: readonly WantedKey[];
  /** Those whose file gives no secret on this server. Not given: none. */
  readonly absentKeys?: readonly Pick<WantedKey, "id" | "name">[];
  readonly remotes: readonly Remote[];
  /** `node.resolvers`; not given: those of the system. */
  readonly resolvers?: readonly string[];
  /** All zones, by apex. */
  readonly zones: SortedList<WantedZone>;
  /** Not given: none. */
  readonly aliases?: AliasRecords | undefined;
}

/** What a transfer has for ALIAS records, by hidden policy. Those without addresses are left out. */
export type AliasRecords = ReadonlyMap<
  string,
  { readonly ttl: number; readonly addresses: readonly string[] }
>;

/** A key with its secret. */
export interface WantedKey {
  readonly id: string;
  /** Absolute, lower case, text. */
  readonly name: string;
  readonly algorithm: TsigAlgorithm;
  readonly secret: Uint8Array;
  readonly rights?: Rights | undefined;
}

export interface WantedZone {
  /** Absolute, lower case, text. */
  readonly apex: string;
  /** The zone's file; of a secondary, where what it received is kept. */
  readonly file: string;
  readonly transfer: ZoneTransfer;
  /** Whether some of its names are steered. */
  readonly steered: boolean;
  /** Those names; left out for none. */
  readonly steeredNames?: SteeredNames;
  /** Warnings refuse it, too. */
  readonly strict?: boolean;
  /** Signatures and denials from its primaries are left out. */
  readonly dropsSignatures?: true;
  /** It has no file. */
  readonly isFromStore?: true;
  /** The servers that queries for the zone are forwarded to. */
  readonly forward?: Forwarding;
  /** What a transfer shows of steered names; empty unless the zone says `flatten`. */
  readonly flattened: Flattened;
}
