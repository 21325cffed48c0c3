// SPDX-License-Identifier: Apache-2.0
/** Adds remote servers to a draft, and chooses their ids and source addresses. */
import { parseAddress } from "../../steering/geo/prefix.ts";
import { LIST_MAX } from "../../steering/resource/schema/schema-transfer.ts";
import { parseServer } from "../../steering/resource/server-address.ts";
import {
  type Draft,
  findDraftKeyId,
  limitList,
  note,
  PLAIN_ID,
  type Place,
  type RemoteTls,
} from "./draft.ts";

/**
 * Adds a remote server with one address, unless an equal one exists, and returns its id. Returns
 * null, with a note, if it cannot be expressed.
 */
export function addRemoteAddress(
  draft: Draft,
  at: Place,
  server: {
    readonly host: string;
    readonly port: number;
    readonly key: string | null;
    readonly source?: string | undefined;
    readonly tls?: RemoteTls | undefined;
  },
): string | null {
  const { host, port, ...rest } = server;
  return addRemoteServer(draft, at, { name: null, addresses: [{ host, port }], ...rest });
}

/**
 * Chooses the local address for messages to `host`: the first of its family in `written`, whose
 * entries may have ports, as in `192.0.2.1@5300`. Returns undefined for "any address".
 */
export function chooseSourceAddress(
  draft: Draft,
  at: Place,
  host: string,
  written: readonly string[],
): string | undefined {
  const sameFamily = written.filter((entry) => entry.includes(":") === host.includes(":"));
  const [source = "*", port = "0"] = sameFamily[0]?.split("@") ?? [];
  if (port !== "0") note(draft, at, `the source port ${port} is not mapped: ports are random`);
  if (sameFamily.length > 1)
    note(draft, at, `only the first of the source addresses ${sameFamily.join(", ")} is used`);

  const address = parseAddress(source);
  if (address === null && source !== "*") note(draft, at, `the source ${source} is not an address`);
  // `*`, 0.0.0.0 and :: all mean any address.
  return address?.octets.some((octet) => octet !== 0) ? source : undefined;
}

/**
 * Adds a remote server, unless an equal one exists, and returns its id. It may have a name, and
 * several addresses that are tried in order. Returns null if no address is valid or its key is
 * missing.
 */
export function addRemoteServer(
  draft: Draft,
  at: Place,
  server: {
    readonly name: string | null;
    readonly addresses: readonly { readonly host: string; readonly port: number }[];
    readonly key: string | null;
    readonly source?: string | undefined;
    readonly tls?: RemoteTls | undefined;
  },
): string | null {
  const validAddresses = server.addresses.flatMap(({ host, port }) => {
    const address = parseServer(host, port);
    if (typeof address !== "string") return [addressText(address)];
    note(draft, at, `server ${host} is left out: ${address}`);
    return [];
  });
  const addresses = limitList(
    draft,
    at,
    `server ${server.name}: addresses`,
    validAddresses,
    LIST_MAX.addresses,
  );

  const key = server.key === null ? null : findDraftKeyId(draft, server.key);
  if (server.key !== null && key === null) {
    const name = server.name ?? server.addresses[0]!.host;
    note(draft, at, `server ${name} is left out: key ${server.key} does not exist`);
    return null;
  }
  if (addresses.length === 0) return null;

  const { source, tls } = server;
  const identity = `${addresses.join()} ${key} ${source} ${JSON.stringify(tls)}`;
  const existing = draft.remotes.get(identity);
  if (existing !== undefined) return existing.id;

  const id = chooseRemoteId(draft, server.name);
  const fields = { addresses, ...(key !== null && { key }), ...(tls && { tls }) };
  draft.remotes.set(identity, {
    id,
    fields: source === undefined ? fields : { ...fields, source },
  });
  return id;
}

/**
 * Returns the server's name on the other system if that is a valid, unused id, and otherwise a
 * numbered id.
 */
function chooseRemoteId({ remotes }: Draft, name: string | null): string {
  const taken = new Set([...remotes.values()].map(({ id }) => id));
  if (name !== null && PLAIN_ID.test(name) && !taken.has(name)) return name;
  let number = remotes.size + 1;
  while (taken.has(`server-${number}`)) number += 1;
  return `server-${number}`;
}

function addressText({ host, port }: { readonly host: string; readonly port: number }): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
