// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the TLS settings of a knot.conf: the certificate, the trusted authorities and the
 * listeners.
 */
import { resolve } from "node:path";
import { type Draft, note, type RemoteTls } from "../draft.ts";
import { addTlsListener } from "../tls.ts";
import { type Block, readLastValue } from "./text.ts";

export const TLS_KEYS: readonly string[] = ["listen-tls", "cert-file", "key-file", "ca-file"];

/** Where Debian's Knot looks for relative paths. */
const CONFIG_FOLDER = "/etc/knot";

/** The TLS files. Knot uses its server certificate as its client certificate too. */
export type KnotTls = Omit<RemoteTls, "hostname">;

/** Adds the listeners, and returns the files. */
export function fillTls(draft: Draft, servers: readonly Block[]): KnotTls {
  const items = new Map(servers.flatMap((server) => [...server.items]));
  const toPath = (path = "") => (path === "" ? undefined : resolve(CONFIG_FOLDER, path));
  const certificate = toPath(readLastValue({ items }, "cert-file"));
  const key = toPath(readLastValue({ items }, "key-file"));
  const keyPair = certificate && key ? { certificate, key } : null;

  const authorities = items.get("ca-file");
  const ca = toPath(authorities?.values[0]);
  if (authorities !== undefined && authorities.values.length > 1)
    note(draft, authorities.at, "only the first ca-file is used: join them into one file");

  const listen = items.get("listen-tls");
  for (const value of listen?.values ?? []) {
    const [host = "", port = "853"] = value.split("@");
    const address = host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
    const isAdded =
      keyPair !== null &&
      /^[\da-f:.]+$/i.test(host) &&
      addTlsListener(draft, address, { ...keyPair, clientCa: ca });
    if (!isAdded) note(draft, listen!.at, `listen-tls ${value} is left out: add TLS by hand`);
  }
  return { ca, ...keyPair };
}
