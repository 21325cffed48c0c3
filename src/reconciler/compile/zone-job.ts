// SPDX-License-Identifier: Apache-2.0
/** The input that all steps of compiling a zone share. */

import { type FileBounds } from "../../state/config/file-bounds.ts";
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";
import type { AliasJob } from "./aliases.ts";
import type { StoreJob } from "./stored-rows.ts";

export interface ZoneJob extends AliasJob {
  /** Apex in text form with a trailing dot. */
  readonly apex: string;
  readonly file: string;
  /** The path of a temporary file that is read instead of `file`. */
  readonly text?: string;
  /** By absolute path: files that are read in the place of `file`, or of files that it includes. */
  readonly copies?: ReadonlyMap<string, string>;
  /** Limits the files that may be read and quoted, if they belong to a checkout or a revision. */
  readonly bounds?: FileBounds | undefined;
  /** The text itself, if it is in no file. */
  readonly octets?: Uint8Array;
  /** The version of a secondary that is read instead of the saved one. */
  received?: ZoneVersion | undefined;
  readonly steered: SteeredNames;
  /** Digests of the shards in force; equal ones are left out of the result. */
  readonly known: Uint8Array | null;
  /** A warning refuses the zone, too. */
  readonly strict?: boolean;
  /** The text must match its ZONEMD. Run-time changes are added afterwards. */
  readonly verifiesZonemd?: boolean;
  /** The job is for a command. Then `strict` also refuses the warnings that a server tolerates. */
  readonly isCheck?: boolean;
  /** The size of the table that the zone must fit into. Without it, only the format sets a limit. Octets. */
  readonly tableOctets?: number;
  /** The zone has no file: all its records are in the store. */
  readonly isFromStore?: boolean;
  /** The store, if it may have rows of the zone. */
  readonly store?: StoreJob | undefined;
  /** The zone may be changed at run time, so the result needs a `basis`. */
  readonly updatable?: boolean;
  /** With a longer text, `compileZone` calls `onSlow`. The default is QUICK_SIZE_MAX. Octets. */
  readonly quickSizeMax?: number;
  /** The signatures must be valid at this UNIX time. Without it, they are not checked. */
  readonly nowSecs?: number;
}

/** Octets of a text that is compiled within some milliseconds. */
export const QUICK_SIZE_MAX = 64 * 1024;
