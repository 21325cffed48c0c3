// SPDX-License-Identifier: Apache-2.0
/** The state of the configuration in force (configuration.ts), and what that needs from the server. */

import { resolve } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { ControlData, LastGood, Packed } from "../../runtime/threads/messages.ts";
import type { Loaded } from "../../state/config/load.ts";
import { NOTHING_DESIRED } from "../../steering/planning/state.ts";
import { type PlaceOf, placeNowhere } from "../../steering/resource/place.ts";
import type { Composer } from "../desired/compose.ts";
import type { Joining } from "../desired/joining.ts";

export interface ConfigurationState {
  /** The configuration in force. Without a good one, this is an empty stand-in while the saved table is served. */
  readonly loaded: LastGood;
  /** False until there is a configuration to apply. Meanwhile the saved table, if any, serves. */
  readonly isConfigured: boolean;
  /** The errors and warnings of the last configuration that was read. */
  readonly faults: readonly Fault[];
  /** The faults of the certificates and secrets that the configuration in force names, at their last reading. */
  readonly credentialFaults: readonly Fault[];
  /** The last configuration that was read is not in force. */
  readonly isRefused: boolean;
  /** The last configuration that was read waits until this server has joined its cluster. */
  readonly isHeld: boolean;
  /** Keys of section `node` that wait for the next start. */
  readonly unapplied: readonly string[];
  /** When the last reading began, in milliseconds of UNIX time; 0 before the first. */
  readonly readAt: number;
}

export interface ConfigurationOptions {
  readonly data: Pick<ControlData, "configFile" | "lastGood" | "node">;
  /** `extend` adds to the files what comes from the API, catalogs and lookups. */
  readonly composer: Pick<Composer, "extend">;
  readonly log: Log;
  readonly transitions: Pick<TransitionRing, "record">;
  /** A saved table is served: a start without any good configuration is possible. */
  readonly servesSaved: boolean;
  /** `holds` is true while a configuration must wait for this server to join its cluster. */
  readonly joining?: Pick<Joining, "holds">;
  /**
   * Brings `loaded` into force. `keep` saves it, and returns it packed for a restart of this thread, or null if
   * it is unchanged.
   */
  readonly onApply: (loaded: LastGood, keep: () => Packed | null) => void;
}

export function createUnreadState({ node, configFile }: ConfigurationOptions["data"]): {
  -readonly [K in keyof ConfigurationState]: ConfigurationState[K];
} {
  return {
    loaded: { node, state: NOTHING_DESIRED, digest: "", files: [resolve(configFile)], folders: [] },
    isConfigured: false,
    faults: [],
    credentialFaults: [],
    isRefused: false,
    isHeld: false,
    unapplied: [],
    readAt: 0,
  };
}

/** Holds a revision back, and returns true, until this server has merged its store with the cluster's. */
export const holdForJoining = (
  { joining }: ConfigurationOptions,
  { revision }: LastGood,
): boolean => joining?.holds(revision !== undefined) ?? false;

/** A last good configuration that was saved has no line numbers, so its places name only the file. */
export function findPlaces(
  loaded: LastGood & Partial<Pick<Loaded, "placeOf">>,
  file: string,
): PlaceOf {
  return loaded.placeOf ?? placeNowhere(file);
}

/** Whether `node.requireForce` applies to edits of the files. In a cluster, `apply` has reviewed them. */
export const guardsFiles = ({ requireForce, cluster }: LastGood["node"]): boolean =>
  requireForce && !cluster;
