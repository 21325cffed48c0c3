// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the servers of a cluster that do not serve a change yet, as fields of an API reply and as
 * sentences for the operator. Such a server is either unreachable, or connected but late.
 */

export interface AbsentServers {
  readonly absent?: readonly string[] | undefined;
  /** Those of `absent` that are connected, and only slow. */
  readonly late?: readonly string[] | undefined;
}

/** The fields `absent` and `late` of a reply. `late` is left out if it is empty. */
export function listAbsent(
  unserved: readonly { readonly name: string; readonly isLate?: boolean }[],
): { absent: string[]; late?: string[] } {
  const late = unserved.filter(({ isLate }) => isLate).map(({ name }) => name);
  return { absent: unserved.map(({ name }) => name), ...(late.length > 0 && { late }) };
}

export function listUnreachable({ absent = [], late = [] }: AbsentServers): string[] {
  return absent.filter((name) => !late.includes(name));
}

/** Returns a list of one sentence without its full stop, or an empty list. */
export function describeUnreachable(names: readonly string[] = []): string[] {
  if (names.length === 0) return [];
  const state =
    names.length === 1
      ? "is unreachable; it gets the change when it returns"
      : "are unreachable; they get the change when they return";
  return [`${names.join(", ")} ${state}`];
}

/** Returns a list of one sentence, or an empty list. */
export function describeLate({ late = [] }: AbsentServers): string[] {
  if (late.length === 0) return [];
  const state = late.length === 1 ? "is late, and has" : "are late, and have";
  return [`${late.join(", ")} ${state} not confirmed the change yet.`];
}

/** The lines that a command prints after a change; none if all servers serve it. */
export function describeAbsentServers(servers: AbsentServers): string[] {
  const unreachable = listUnreachable(servers);
  const lines = [
    `Not reached: ${unreachable.join(", ")}.`,
    "Unreachable servers get the change when they return.",
  ];
  return [...(unreachable.length > 0 ? lines : []), ...describeLate(servers)];
}
