// SPDX-License-Identifier: Apache-2.0
/**
 * Serves the console, whose static files get their data from the API, and the script that measures
 * latencies on the operator's web pages.
 *
 * Invariants
 *   W1  The browser runs only these files, and sends data only to this server: the
 *       Content-Security-Policy allows no other server and no inline scripts.
 *   W2  Nothing is loaded from other servers, so that the page works without the Internet.
 *   W3  A file is loaded and compressed at its first request.
 *   W4  The server runs without the files. A checkout has them only after a build, which needs the
 *       development dependencies.
 *
 * W3C Content Security Policy Level 3.
 */

import { createHash } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";

export interface PageRow {
  readonly path: string;
  readonly media: string;
  /** The export of gen/page.ts that has the content. */
  readonly text: keyof typeof import("./gen/page.ts");
  /** The console offers the sign-in, so its files are needed without a session. */
  readonly openAs?: "sign-in";
}

export const pageRows: readonly PageRow[] = [
  { path: "/", media: "text/html", text: "html", openAs: "sign-in" },
  { path: "/api", media: "text/html", text: "apiHtml", openAs: "sign-in" },
  { path: "/api.js", media: "text/javascript", text: "apiScript", openAs: "sign-in" },
  { path: "/beacon.js", media: "text/javascript", text: "beaconScript" },
  { path: "/page.css", media: "text/css", text: "css", openAs: "sign-in" },
  { path: "/page.js", media: "text/javascript", text: "script", openAs: "sign-in" },
];

export const PAGE_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src data:",
  "form-action 'none'",
  "base-uri 'none'",
  "frame-ancestors 'none'",
].join("; ");

interface File {
  readonly plain: Buffer;
  readonly packed: Buffer;
  readonly tag: string;
}

const files = new Map<PageRow, File>();

/** Returns null in a checkout whose console is not built, since the server runs without it (W4). */
async function loadText(row: PageRow): Promise<string | null> {
  try {
    return (await import("./gen/page.ts"))[row.text];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_MODULE_NOT_FOUND") return null;
    throw error;
  }
}

async function loadFile(row: PageRow): Promise<File | null> {
  const cached = files.get(row);
  if (cached !== undefined) return cached;
  const text = await loadText(row);
  if (text === null) return null;

  const plain = Buffer.from(text);
  const { gzip } = await import("node:zlib");
  const packed = await new Promise<Buffer>((resolve, reject) =>
    gzip(plain, (error, result) => (error === null ? resolve(result) : reject(error))),
  );
  // Weak, since it is the same for both encodings.
  const tag = `W/"${createHash("sha256").update(plain).digest("hex").slice(0, 16)}"`;
  files.set(row, { plain, packed, tag });
  return { plain, packed, tag };
}

export interface PageReply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | undefined;
}

const NOT_BUILT = `The console is not built in this checkout. DNS and the API work without it.
To build it, run "npm ci" without --omit=dev and --ignore-scripts, and restart the server.
`;

/**
 * Serves one file. A browser caches it, and checks by its ETag each time whether an upgrade has
 * changed it.
 */
export async function pageReply(
  row: PageRow,
  requestHeaders: IncomingHttpHeaders,
): Promise<PageReply> {
  const file = await loadFile(row);
  if (file === null) {
    const headers = { "content-type": "text/plain; charset=utf-8", "cache-control": "no-store" };
    return { status: 503, headers, body: Buffer.from(NOT_BUILT) };
  }

  const { plain, packed, tag } = file;
  const headers = {
    "content-type": `${row.media}; charset=utf-8`,
    "content-security-policy": PAGE_POLICY,
    "referrer-policy": "no-referrer",
    "x-content-type-options": "nosniff",
    "cache-control": "private, no-cache",
    vary: "accept, accept-encoding",
    etag: tag,
  };
  if (requestHeaders["if-none-match"]?.includes(tag))
    return { status: 304, headers, body: undefined };

  // `gzip;q=0` means that the client refuses gzip.
  const acceptsGzip = /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/i.test(
    String(requestHeaders["accept-encoding"]),
  );
  if (!acceptsGzip) return { status: 200, headers, body: plain };
  return { status: 200, headers: { ...headers, "content-encoding": "gzip" }, body: packed };
}
