// SPDX-License-Identifier: Apache-2.0
/**
 * The fields of a saved last good configuration, and of an edit of it. All releases share them, so
 * fields are only added (last-good.ts).
 */

import type { Fault } from "../../base/common/faults.ts";
import { version } from "../../base/system/version.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import type { StateChanges } from "../../steering/resource/changes.ts";
import { zonesToRuns } from "./zone-runs.ts";

/** Names the format of the file. Release 0.2.0 reads it only with this value. */
export const FORMAT = "0.1.0";

/**
 * The format of a file with packed steered names (src/steering/resource/steered-names.ts), which
 * release 0.2.0 must ignore.
 */
export const PACKED_FORMAT = "0.3.0";

/**
 * The format of a file that has the zones of large folders in `runs` (zone-runs.ts). Release 0.2.0
 * ignores it too.
 */
export const FORMAT_WITH_RUNS = "runs";

/** The format is the first field, and ends within this many octets. */
export const FORMAT_END_MAX = 32;

/**
 * A mark within the first WRITER_END_MAX octets of the file, so that a start finds the release
 * without decoding the rest.
 */
export const WRITER = `<azimuth ${version}>`;

export const WRITER_END_MAX = 128;

/**
 * The result of checking the configuration's text: the digest of that text, and its warnings. It is
 * valid only for the program that read the text, since another may judge differently.
 */
interface Verdict {
  readonly digest: string;
  readonly faults: readonly Fault[];
}

/** No text has this digest, so the file is read again. */
export const NO_VERDICT: Verdict = { digest: "", faults: [] };

export interface Saved {
  /** The format: FORMAT, PACKED_FORMAT or FORMAT_WITH_RUNS. */
  readonly version: string;
  /** WRITER; missing before release 0.5.0. */
  readonly writer?: string;
  readonly configFile: string;
  /**
   * The configuration. Its own `digest` and `faults` are those of NO_VERDICT, because release 0.2.0
   * would trust them, and fail on unknown faults.
   */
  readonly lastGood: LastGood;
  /** With FORMAT_WITH_RUNS: the zones, of which `lastGood` has none. */
  readonly runs?: ReturnType<typeof zonesToRuns>;
  /** The real digest and warnings. Missing in files of release 0.2.0. */
  readonly verdict?: Verdict | undefined;
  /** Identifies the program and the machine that read the text. Missing in older files. */
  readonly reader?: string;
  /** A random id, which an edit of this configuration has as its `baseId`. */
  readonly id?: string;
}

/**
 * A configuration as the changes to an earlier one, whose octets follow or are in their own file.
 * Its own `digest` and `faults` are those of NO_VERDICT, and the real ones are in `verdict`.
 */
export interface SavedEdit extends Verdict {
  readonly writer?: string;
  /** The size of the base in octets. This field also tells an edit from a whole configuration. */
  readonly baseSize: number;
  /** Missing in older files, which contain the octets themselves. */
  readonly baseId?: string;
  /** The number of YAML nodes in the edited text, which replaces that of the base. */
  readonly nodes?: number | undefined;
  readonly changes: StateChanges;
  readonly verdict?: Verdict;
}
