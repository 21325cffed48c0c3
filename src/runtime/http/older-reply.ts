// SPDX-License-Identifier: Apache-2.0
/**
 * Adds the members that replies of release 0.1.0 lack and later schemas require. This is needed
 * between an installation and the restart, when the new command line talks to the old server.
 */

/** That release had no forced states. */
export function completeStatus(status: unknown): unknown {
  return isObject(status) ? { forced: [], ...status } : status;
}

export function completeEndpoints(list: unknown): unknown {
  return Array.isArray(list)
    ? list.map((entry) => (isObject(entry) ? completeEndpoint(entry) : entry))
    : list;
}

function completeEndpoint(entry: Readonly<Record<string, unknown>>): unknown {
  const { endpoint, status, addresses } = entry;
  if ("probed" in entry || !Array.isArray(addresses)) return entry;
  return {
    pool: String(endpoint).split("/")[0],
    probed: status,
    forced: null,
    ...entry,
    addresses: addresses.map((address) => ({ certificateExpiresAt: null, ...address })),
  };
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
