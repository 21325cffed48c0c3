// SPDX-License-Identifier: Apache-2.0
/** A client of the PowerDNS API, and the parts of its requests. */
import { request } from "node:http";
import type { ApiReply } from "../daemon.ts";

export const KEY = "a-key-for-the-tests-of-powerdns";
export const SERVER = "/api/v1/servers/localhost";

/** `line` is a method and a path, below that of the server unless it begins with /api. */
export type Ask = (
  line: string,
  body?: unknown,
  headers?: Readonly<Record<string, string>>,
) => Promise<ApiReply>;

/** A body that is a string is sent as it is. */
export function clientOf(url: string, key = KEY): Ask {
  return (line, body = undefined, more = {}) => {
    const [method, path = ""] = line.split(" ");
    const sent = typeof body === "string" ? body : (JSON.stringify(body) ?? "");
    const headers = {
      "x-api-key": key,
      accept: "application/json",
      ...(sent === "" ? {} : { "content-type": "application/json" }),
      "content-length": Buffer.byteLength(sent),
      ...more,
    };
    const address = url + (path.startsWith("/api") ? path : SERVER + path);
    return new Promise((resolve, reject) => {
      const outgoing = request(address, { method, headers, agent: false }, (response) => {
        const read = async (): Promise<ApiReply> => {
          const text = Buffer.concat(await response.toArray()).toString();
          const isJson = /json/.test(response.headers["content-type"] ?? "") && text !== "";
          const { statusCode: status = 0, headers } = response;
          return { status, text, headers, body: isJson ? JSON.parse(text) : null };
        };
        read().then(resolve, reject);
      });
      outgoing.on("error", reject).end(sent);
    });
  };
}

/** An RRset of a PATCH. */
export function replace(name: string, type: string, ...contents: readonly string[]) {
  const records = contents.map((content) => ({ content, disabled: false }));
  return { name, type, ttl: 60, changetype: "REPLACE", records };
}

export const remove = (name: string, type: string) => ({ name, type, changetype: "DELETE" });

/** The content of a LUA record in which octoDNS sends a dynamic record, without the script itself. */
export function dynamicContent(type: string, pools: object, rules: readonly object[]): string {
  const payload = Buffer.from(JSON.stringify({ pools, rules })).toString("base64");
  const encoded = payload.replaceAll("+", "-").replaceAll("/", "_");
  return `${type} ";-- octodns-dynamic:v1:${encoded}\nreturn '192.0.2.1'"`;
}

export const poolOf = (...values: readonly string[]) => ({
  values: values.map((value) => ({ value })),
});

export interface SentRRset {
  readonly name: string;
  readonly type: string;
  readonly ttl: number;
  readonly records: readonly { readonly content: string; readonly disabled: boolean }[];
  readonly comments: readonly { readonly content: string }[];
}

/** By name and type: `www.example.org. A`. */
export async function rrsetsOf(ask: Ask, zone: string): Promise<ReadonlyMap<string, SentRRset>> {
  const rrsets: readonly SentRRset[] = (await ask(`GET /zones/${zone}`)).body.rrsets;
  return new Map(rrsets.map((one) => [`${one.name} ${one.type}`, one]));
}
