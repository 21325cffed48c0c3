// SPDX-License-Identifier: Apache-2.0
/**
 * Completes the replies of release 0.1.0, which lack members that are required now. Between the
 * installation of a version and the restart, the new command line asks the old server.
 */

/** That release had no forced states. */
export function completeStatus(status: unknown): unknown {
  return isObject(status) ? { forced: [], ...status } : status;
}

export function completeEndpoints(list: unknown): unknown {
  return Array.isArray(list)
    ? list.map((one) => (isObject(one) ? completeEndpoint(one) : one))
    : list;
}

function completeEndpoint(one: Readonly<Record<string, unknown>>): unknown {
  const { endpoint, status, addresses } = one;
  if ("probed" in one || !Array.isArray(addresses)) return one;
  return {
    pool: String(endpoint).split("/")[0],
    probed: status,
    forced: null,
    ...one,
    addresses: addresses.map((address) => ({ certificateExpiresAt: null, ...address })),
  };
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
