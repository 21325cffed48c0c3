// SPDX-License-Identifier: Apache-2.0
/**
 * Servers that a recovery has left outside: they call with a valid certificate, are refused, and go on answering with
 * old data. A server that an operator has removed is not among them.
 */
import type { SavedCluster } from "../../state/revision/changes.ts";
import type { Roster } from "../identity/roster.ts";

/** A refused server calls far more often. After this time it counts as stopped. Milliseconds. */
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
    /** True if it is shut out, and was not known to be. */
    add(caller: RefusedCaller): boolean {
      const isNew = !callers.has(caller.name);
      if (!isShutOut(caller) || (isNew && callers.size >= CALLERS_MAX)) return false;

      callers.set(caller.name, { ...caller, atMs: performance.now() });
      return isNew;
    },
  };
}
