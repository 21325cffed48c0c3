// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the servers that `azimuth fleet recover` has shut out, so that the operator can be warned.
 * They connect with a valid certificate, are refused, and keep answering queries with old data. A
 * server that an operator has removed does not count.
 */
import type { SavedCluster } from "../../state/revision/changes.ts";
import type { Roster } from "../identity/roster.ts";

/**
 * A refused server retries far more often than this. After so long a silence it counts as stopped.
 */
const REMEMBERED_MS = 120_000;
const CALLERS_MAX = 1000;

export interface RefusedCaller {
  readonly name: string;
  readonly key: string;
  readonly isVoter: boolean;
}

export function createShutOut(
  state: Pick<SavedCluster, "servers" | "recoveredTerm">,
  roster: Roster | undefined,
) {
  const callers = new Map<string, RefusedCaller & { readonly atMs: number }>();

  const isShutOut = ({ name, key, isVoter }: RefusedCaller): boolean => {
    if (state.recoveredTerm === undefined) return false;
    if (roster?.accepts(name, key, isVoter)) return false;
    // The roster does not have its key, so it joined after the backup that was recovered.
    if (roster && roster.members.get(name)?.key !== key) return true;

    const change = state.servers.find((server) => server.name === name);
    return change === undefined ? roster === undefined : change.isLost === true;
  };
  const list = (): readonly string[] => {
    for (const [name, caller] of callers) {
      const isStopped = performance.now() - caller.atMs > REMEMBERED_MS;
      if (isStopped || !isShutOut(caller)) callers.delete(name);
    }
    return [...callers.keys()];
  };

  return {
    list,
    /** Records a refused caller. Returns true if it is shut out and was not listed yet. */
    add(caller: RefusedCaller): boolean {
      const isNew = !callers.has(caller.name);
      if (!isShutOut(caller) || (isNew && callers.size >= CALLERS_MAX)) return false;

      callers.set(caller.name, { ...caller, atMs: performance.now() });
      return isNew;
    },
  };
}
