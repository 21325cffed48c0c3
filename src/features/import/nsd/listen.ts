// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the addresses on which NSD listens, and notes the attributes of `server` that no file
 * converts.
 */
import { type Draft, note, type Place } from "../draft.ts";
import { noteUnmapped } from "../harmless.ts";
import { addTlsListener } from "../tls.ts";
import { type Attribute, SETTING_KEYS } from "./settings.ts";
import { readLastValue } from "./text.ts";
import { readServerTls } from "./tls.ts";

/** Where Debian and the manual have the zones. */
export const ZONES_FOLDER = "/etc/nsd";

/** Returns the ports on which NSD does not speak plain DNS, each with its protocol. */
function findSpecialPorts(server: readonly Attribute[]): ReadonlyMap<string, string> {
  const ports = new Map<string, string>();
  for (const { key, values } of server) {
    if (key === "proxy-protocol-port") ports.set(values[0] ?? "", "PROXY");
  }
  // Without a key, NSD has no TLS service.
  if (readLastValue(server, "tls-service-key") === "") return ports;
  ports.set(readLastValue(server, "tls-port") || "853", "TLS");
  return ports.set(readLastValue(server, "tls-auth-port"), "TLS");
}

/** Attributes of `server` that are handled, and so get no "not mapped" note. */
const SERVER_KEYS: ReadonlySet<string> = new Set([
  "port",
  "zonesdir",
  "zonelistfile",
  "do-ip4",
  "do-ip6",
  "ip4-only",
  "ip6-only",
  "tls-cert-bundle",
  "tls-auth-xfr-only",
]);
const TLS_KEYS = /^tls-(?:service-(?:key|pem)|(?:auth-)?port)$/;
const INTERFACE_KEYS: ReadonlySet<string> = new Set(["ip-address", "interface"]);

interface Listener {
  readonly at: Place;
  readonly host: string;
  readonly port: string;
}

export function fillServer(draft: Draft, server: readonly Attribute[]): void {
  const port = readLastValue(server, "port") || "53";
  const specialPorts = findSpecialPorts(server);
  const tlsListeners: Listener[] = [];
  for (const attribute of server) {
    const { at, key, values } = attribute;
    const isMapped = SERVER_KEYS.has(key) || SETTING_KEYS.has(key) || TLS_KEYS.test(key);
    if (INTERFACE_KEYS.has(key)) addInterface(draft, attribute, port, specialPorts, tlsListeners);
    else if (!isMapped) noteUnmapped(draft, at, `server: ${key}`, `${key} ${values[0]}`);
  }

  addTlsListeners(draft, server, tlsListeners);
  if (!server.some(({ key }) => INTERFACE_KEYS.has(key))) addDefaultListener(draft, server, port);
}

const printListener = (host: string, port: string): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** Converts one `ip-address`. One with a TLS port is only collected in `tlsListeners`. */
function addInterface(
  draft: Draft,
  { at, values }: Attribute,
  defaultPort: string,
  specialPorts: ReadonlyMap<string, string>,
  tlsListeners: Listener[],
): void {
  const [host = "", port = defaultPort] = (values[0] ?? "").split("@");
  const isAddress = /^[\d.]+$|:/.test(host);
  const protocol = specialPorts.get(port);

  if (protocol === "TLS" && isAddress) {
    tlsListeners.push({ at, host, port });
  } else if (protocol !== undefined) {
    note(draft, at, `${host} port ${port} is left out: add ${protocol} by hand`);
  } else if (isAddress) {
    draft.listen.push(printListener(host, port));
  } else {
    note(draft, at, `${host}: interface names are not mapped: write the address`);
  }
  if (values.length > 1) note(draft, at, `${values.slice(1).join(" ")} is not mapped`);
}

function addTlsListeners(
  draft: Draft,
  server: readonly Attribute[],
  listeners: readonly Listener[],
): void {
  const files = readServerTls(server, readLastValue(server, "zonesdir") || ZONES_FOLDER);
  for (const { at, host, port } of listeners) {
    if (files === null || !addTlsListener(draft, printListener(host, port), files))
      note(draft, at, `${host} port ${port} is left out: add TLS by hand`);
  }
}

/** Without any interface, NSD listens on all addresses of the enabled families. */
function addDefaultListener(draft: Draft, server: readonly Attribute[], port: string): void {
  const hasV4 =
    readLastValue(server, "do-ip4") !== "no" && readLastValue(server, "ip6-only") !== "yes";
  const hasV6 =
    readLastValue(server, "do-ip6") !== "no" && readLastValue(server, "ip4-only") !== "yes";
  if (hasV4 && hasV6) draft.listen.push(`*:${port}`);
  else if (hasV4) draft.listen.push(`0.0.0.0:${port}`);
  else if (hasV6) draft.listen.push(`[::]:${port}`);
}
