// SPDX-License-Identifier: Apache-2.0
/**
 * A client for the API of a running PowerDNS. It sends only GET requests, and never sends the API
 * key to another server.
 */
import * as z from "zod";
import { reasonOf } from "../../../base/common/reason.ts";
import { createConnectionPool, readBody, sendRequest } from "../../../base/system/http-client.ts";
import { readTextFile } from "../../../base/system/text-file.ts";
import { loadAuthorities, systemAuthorities } from "../../../runtime/net/authorities.ts";
import { type Draft, ImportError, note } from "../draft.ts";

export interface PowerDnsSource {
  readonly url: string;
  /** The API key. It is used only if `keyFile` is null. */
  readonly key: string;
  readonly keyFile: string | null;
  /** A PEM file with the trusted authorities; null for those of the system. */
  readonly ca: string | null;
}

const texts = z.array(z.string());

/** The schemas of the API's replies. */
export const shapes = {
  config: z.array(z.object({ name: z.string(), value: z.string() })),
  zones: z.array(
    z.object({
      id: z.string(),
      name: z.string(),
      kind: z.string(),
      masters: texts.default([]),
      catalog: z.string().nullish(),
    }),
  ),
  zone: z.object({
    dnssec: z.boolean().default(false),
    edited_serial: z.int().optional(),
    account: z.string().nullish(),
    catalog: z.string().nullish(),
    rrsets: z.array(
      z.object({
        name: z.string(),
        type: z.string(),
        ttl: z.int().nonnegative(),
        records: z.array(z.object({ content: z.string(), disabled: z.boolean().default(false) })),
        comments: z
          .array(
            z.object({ content: z.string(), account: z.string(), modified_at: z.int().optional() }),
          )
          .default([]),
      }),
    ),
  }),
  /** A zone that is fetched without its records. */
  membership: z.object({ catalog: z.string().nullish(), dnssec: z.boolean().default(false) }),
  metadata: z.array(z.object({ kind: z.string(), metadata: texts })),
  keys: z.array(z.object({ id: z.string() })),
  key: z.object({ name: z.string(), algorithm: z.string(), key: z.string() }),
};

export type ZoneEntry = z.infer<typeof shapes.zones>[number];
export type ZoneData = z.infer<typeof shapes.zone>;

export interface Client {
  /** The URL, for notes. */
  readonly name: string;
  /** `path` is below that of the server. Throws an ImportError. */
  get<T>(path: string, shape: z.ZodType<T>): Promise<T>;
  close(): void;
}

/** PowerDNS has answered with an error status other than 401. */
class StatusError extends ImportError {
  readonly status: number;

  constructor(base: string, path: string, status: number) {
    super({ file: base, line: 0 }, `GET ${path}: status ${status}`);
    this.status = status;
  }
}

/** About the longest JSON text that Node.js can parse. It holds some three million records. */
const REPLY_MAX = 500 * 1024 * 1024;
const KEY_SIZE_MAX = 4096;
/** The timeout is long, because PowerDNS builds a whole reply before it sends the first byte. */
const IDLE = { ms: 120_000, message: "PowerDNS has sent nothing for two minutes" };

/**
 * Encodes an id for a URL path. `=` is kept, because older versions of PowerDNS do not decode
 * `%3D`.
 */
export const encodePdnsId = (id: string): string => encodeURIComponent(id).replaceAll("%3D", "=");

/** Throws an ImportError. */
export function openClient(source: PowerDnsSource): Client {
  const base = parseBaseUrl(source.url);
  const failure = (text: string) => new ImportError({ file: base, line: 0 }, text);
  const headers = { "x-api-key": readApiKey(source, base), accept: "application/json" };

  const context = source.ca === null ? undefined : loadAuthorities(source.ca);
  if (typeof context === "string") throw failure(context);
  const isSecure = base.startsWith("https:");
  // Trust the given authorities, or else for https those of the system.
  const trust = context ? { secureContext: context } : isSecure ? systemAuthorities() : {};

  const pool = createConnectionPool();
  const fetchJson = async (path: string): Promise<unknown> => {
    const url = new URL(`${base}/api/v1/servers/localhost${path}`);
    const response = await sendRequest({ url, headers, pool, idle: IDLE, ...trust });
    const body = await readBody(response, REPLY_MAX);

    const status = response.statusCode;
    if (status === 401) throw new Error("the key is refused");
    if (status !== 200) throw new StatusError(base, path, status!);
    try {
      return JSON.parse(body.toString());
    } catch {
      // The message would quote the text, which may have secrets.
      throw new Error("the reply is not JSON");
    }
  };

  return {
    name: base,
    async get(path, shape) {
      const document = await fetchJson(path).catch((error: unknown) => {
        throw error instanceof StatusError ? error : failure(`GET ${path}: ${reasonOf(error)}`);
      });

      const { data, error } = shape.safeParse(document);
      if (error === undefined) return data;
      const field = error.issues[0]!.path.join(".") || "the reply";
      throw failure(`GET ${path}: ${field} does not have the format of the PowerDNS API`);
    },
    close: pool.close,
  };
}

/**
 * Lists the TSIG keys. If no backend can store keys, PowerDNS answers with status 500, and the list
 * is empty.
 */
export async function fetchTsigKeys(client: Client, draft: Draft) {
  try {
    return await client.get("/tsigkeys", shapes.keys);
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    note(draft, error.at, `no TSIG keys are imported: ${error.message}`);
    return [];
  }
}

/** Fetches a zone's metadata, by kind. A backend that cannot store any answers with status 404. */
export async function fetchZoneMetadata(client: Client, zonePath: string) {
  const rows = await client.get(`${zonePath}/metadata`, shapes.metadata).catch((error: Error) => {
    if (error instanceof StatusError && error.status === 404) return [];
    throw error;
  });
  return new Map(rows.map((row) => [row.kind, row.metadata]));
}

/** Returns the base URL, without the path of the API, which people often include. */
function parseBaseUrl(text: string): string {
  const url = URL.parse(text);
  if (url !== null && /^https?:$/.test(url.protocol)) {
    // Removes final slashes, and `/api`, `/api/v1` and so on up to `/api/v1/servers/localhost`.
    const path = url.pathname.replace(/(?:\/api(?:\/v1(?:\/servers(?:\/localhost)?)?)?)?\/*$/, "");
    if (url.username + url.password + url.search === "") return url.origin + path;
  }
  // The message does not quote the URL, which may have a password.
  throw new ImportError({ file: "URL", line: 0 }, "write it as http://127.0.0.1:8081");
}

function readApiKey({ key, keyFile }: PowerDnsSource, base: string): string {
  const at = { file: keyFile ?? base, line: 0 };
  const written = keyFile === null ? key : readTextFile(keyFile, KEY_SIZE_MAX);
  if (typeof written !== "string") throw new ImportError(at, written.reason);

  const text = written.trim();
  // Only printable ASCII is accepted, since the key goes into a header.
  if (/^[ -~]+$/.test(text)) return text;
  throw new ImportError(at, "the API key is needed, on one line: use --key-file or PDNS_API_KEY");
}
