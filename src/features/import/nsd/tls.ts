// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the TLS settings of an nsd.conf: the `tls-auth` sections, and the server's own certificate.
 */
import { resolve } from "node:path";
import type { RemoteTls } from "../draft.ts";
import type { ServerTls } from "../tls.ts";
import type { Attribute } from "./settings.ts";

/** By the name of the section. Null if its key has a passphrase, or if it has no name for the peer. */
export type TlsAuths = ReadonlyMap<string, RemoteTls | null>;

const readValue = (section: readonly Attribute[], key: string): string =>
  section.findLast((attribute) => attribute.key === key)?.values[0] ?? "";

function readPath(section: readonly Attribute[], key: string, folder: string): string | undefined {
  const path = readValue(section, key);
  return path === "" ? undefined : resolve(folder, path);
}

export function readTlsAuths(
  sections: readonly (readonly Attribute[])[],
  server: readonly Attribute[],
  folder: string,
): TlsAuths {
  const ca = readPath(server, "tls-cert-bundle", folder);
  const convert = (section: readonly Attribute[]): RemoteTls | null => {
    const hostname = readValue(section, "auth-domain-name");
    if (hostname === "" || readValue(section, "client-key-pw") !== "") return null;

    const certificate = readPath(section, "client-cert", folder);
    const key = readPath(section, "client-key", folder);
    return { hostname, ca, ...(certificate && key && { certificate, key }) };
  };
  return new Map(sections.map((section) => [readValue(section, "name"), convert(section)]));
}

export function readServerTls(server: readonly Attribute[], folder: string): ServerTls | null {
  const certificate = readPath(server, "tls-service-pem", folder);
  const key = readPath(server, "tls-service-key", folder);
  if (certificate === undefined || key === undefined) return null;

  const asksClients = readValue(server, "tls-auth-port") !== "";
  const clientCa = asksClients ? readPath(server, "tls-cert-bundle", folder) : undefined;
  return { certificate, key, clientCa };
}
