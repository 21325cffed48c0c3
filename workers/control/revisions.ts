// SPDX-License-Identifier: Apache-2.0
/**
 * Loads revisions of the shared configuration, and tells the cluster what came of them.
 *
 * A server may refuse a revision because something of its own is missing, such as a database or its
 * location. When that is there, the revision is loaded and reported once more. The same goes for a
 * certificate or secret that could not be used.
 */
import type { ReloadResult } from "../../src/control/documents.ts";
import type { RevisionLoaded } from "../../src/server/messages.ts";
import type { ConfigurationState } from "./configuration.ts";

export interface Revisions {
  load(revision: number): Promise<void>;
  /** Looks whether what was refused can be used by now. */
  tick(): void;
}

export function createRevisions(
  state: Pick<ConfigurationState, "isRefused" | "credentialFaults">,
  reload: () => Promise<ReloadResult>,
  report: (loaded: RevisionLoaded) => void,
): Revisions {
  const hasFault = (): boolean => state.isRefused || state.credentialFaults.length > 0;
  let wasRefused = false;
  let refused: number | null = null;
  const load = async (revision: number): Promise<void> => {
    refused = null;
    const { ok, inForce = ok, reasons } = await reload();
    report({ revision, inForce, reasons });
    wasRefused = state.isRefused;
    if (hasFault()) refused = revision;
  };
  return {
    load,
    tick(): void {
      const isBetter = wasRefused ? !state.isRefused : !hasFault();
      if (refused !== null && isBetter) void load(refused);
    },
  };
}
