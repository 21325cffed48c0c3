// SPDX-License-Identifier: Apache-2.0
/**
 * A change of a zone's records, and the version of the zone that it builds on. The control thread
 * sends both to the transfer thread (transfer-link.ts).
 */

import type { ResourceRecord } from "../../dns/protocol/message.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { Room } from "../../serving/table/room.ts";
import type { Author } from "../../state/store/history-rows.ts";
import type { Transaction } from "../../state/store/transaction.ts";
import type { Rights, SteeredNames } from "../../steering/resource/types.ts";

/** A change of records requested through the API. It is applied atomically. */
export interface ZoneChange {
  /** The serial that the zone must have; null for any. */
  readonly serial: number | null;
  /** The new content of these RRsets. One without records is deleted. */
  readonly sets: readonly RRset[];
  /** None of the sets may exist yet. */
  readonly onlyNew?: boolean;
  /** Preconditions: each of these sets must currently have this tag (`baseOf`). */
  readonly expected?: readonly (Pick<RRset, "owner" | "type"> & { readonly tag: string })[];
  /** Single records, as in the update section of an UPDATE (RFC 2136 §2.5). */
  readonly records: readonly ResourceRecord[];
  /** The client, for the log. */
  readonly by: string;
  /** A set that no query would get, as below a delegation, is stored with a warning. */
  readonly allowsHidden?: boolean;
  /** Set for a change by a person or a client, which is reviewed and can be undone. */
  readonly author?: Author;
  /** The caller's rights. Checks and review ignore the zones that it may not read. */
  readonly rights?: Rights | undefined;
  /** Refuse the change if the review finds it harmful. */
  readonly refusesHarm?: boolean;
  /**
   * An earlier attempt was refused because it points names elsewhere (the report `repointed` of
   * transfer-link.ts). The control thread has since checked those names, and found them harmless.
   */
  readonly allowsRepointed?: boolean;
  /** Check the change without applying it. */
  readonly dryRun?: boolean;
  /** Other rows of the store, written in the same transaction, also if no record changes. */
  readonly also?: Transaction;
  /** The steered names of the zone once `also` is made, if that changes them. */
  readonly steered?: SteeredNames;
  /** A SOA in `sets` need not have a newer serial: it gets the next one. */
  readonly anySerial?: boolean;
  /**
   * Write the serial in force to the store even without a change, so that any later file gets a
   * newer one.
   */
  readonly pin?: true;
  /** Raise the serial above this one, even without a change. */
  readonly serialAbove?: number;
}

/**
 * What a version of a zone was made from: its file, and the changes on top of it, which are rows of
 * the store.
 */
export interface ZoneBasis {
  /** Digest of its file, as the store has it. */
  readonly file: string;
  /** The version of the store that had last changed the zone; 0 for none. */
  readonly version: number;
  /**
   * How often all rows of that store were replaced by a copy. Versions before and after a reset are
   * not comparable.
   */
  readonly resets: number;
  /** The serial that the store has for the zone, or null if it has no rows of the zone. */
  readonly counter: number | null;
  /** The serial of this version of the zone. */
  readonly serial: number;
  /** Set if the zone's rows in the store were written for another file, or for another serial. */
  readonly rebase?: Rebase;
  /**
   * In a cluster: the revision of the configuration in force. This field and those below it are
   * filled in only in a reply to the transfer thread.
   */
  readonly revision?: number | undefined;
  /** Digest of another file of the zone that is being rolled out. */
  readonly staged?: string | undefined;
  /** The file has changed since, and was refused. */
  readonly isStale?: boolean;
  /** Why later rows of the store are not served. */
  readonly trouble?: string | undefined;
  /** The total and the free octets of table memory. */
  readonly room?: Room;
}

/** What has to be written so that the rows of a zone belong to its changed file. */
export interface Rebase {
  /** The serial as it is written in the file. */
  readonly fileSerial: number;
  /** Keys of the stored RRsets that the file overrides. */
  readonly dropped: readonly string[] | "all";
  /** Other rows of the zone to write (src/state/store/packed-puts.ts). */
  readonly puts?: readonly string[];
  /**
   * The rebase is large. In a cluster only the server that has claimed it submits it to the store,
   * and it is not offered to other servers along with a signed zone.
   */
  readonly isLarge?: boolean;
}
