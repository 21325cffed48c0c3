// SPDX-License-Identifier: Apache-2.0
/**
 * The links that sign in to the console. A link is printed to a terminal and stays in the browser's
 * history, so its secret works once and briefly, and only starts a session.
 */
import { hash, randomBytes } from "node:crypto";
import { networkInterfaces } from "node:os";
import { LINK_FRAGMENT } from "../../base/common/api.ts";
import { createCache } from "../../base/common/cache.ts";
import { listenText } from "../../state/config/listen.ts";
import { findOwnAddress } from "../../state/config/node/cluster.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { SECRET_OCTETS } from "./table.ts";

/** Long enough to open an SSH tunnel first. */
export const LINK_MINUTES = 15;
/** Beyond this, the oldest link ends. */
const LINKS_MAX = 100;

export interface Link {
  /** With `#`. A browser does not send it, so no proxy logs the secret. */
  readonly fragment: string;
  readonly expiresAtMs: number;
}

export interface LinkTable {
  create(author: string): Link;
  /** Uses a link up, and returns its author; null if it is unknown, used or expired. */
  take(secret: string): string | null;
}

export function createLinkTable(nowMs: () => number = Date.now): LinkTable {
  const byHash = createCache<{ author: string; expiresAtMs: number }>(LINKS_MAX);
  return {
    create(author) {
      const secret = randomBytes(SECRET_OCTETS).toString("base64url");
      const expiresAtMs = nowMs() + LINK_MINUTES * 60_000;
      byHash.set(hash("sha256", secret), { author, expiresAtMs });
      return { fragment: LINK_FRAGMENT + secret, expiresAtMs };
    },
    take(secret) {
      const key = hash("sha256", secret);
      const link = byHash.get(key);
      byHash.delete(key);
      return link !== undefined && link.expiresAtMs > nowMs() ? link.author : null;
    },
  };
}

/** Where a browser most likely reaches the console. `boundUrl` is that of the API's listener. */
export function chooseConsoleUrl(node: NodeConfig, boundUrl: string): string {
  const { publicUrl, names = [] } = node.apiAccess ?? {};
  if (publicUrl !== undefined) return publicUrl;

  const url = new URL(boundUrl);
  if (!["0.0.0.0", "[::]"].includes(url.hostname)) return url.href;

  const external = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .find(({ internal, family }) => !internal && family === "IPv4");
  const address = names[0] ?? findOwnAddress(node)?.address ?? external?.address ?? "localhost";
  return `https://${listenText({ address, port: Number(url.port || 443) })}/`;
}
