// SPDX-License-Identifier: Apache-2.0
/** A client with a token, for servers with self-signed certificates. */
import assert from "node:assert/strict";
import { request } from "node:https";
import type { Ended } from "./verbs.ts";

/** The status of a request to 127.0.0.1. */
export function statusAt(
  port: number,
  headers: Readonly<Record<string, string>>,
  path = "/api/v1/caller",
  method = "GET",
): Promise<number> {
  const options = { port, path, method, headers, agent: false, rejectUnauthorized: false };
  return new Promise((resolve, reject) => {
    request({ ...options, host: "127.0.0.1" }, (reply) => resolve(reply.resume().statusCode!))
      .on("error", reject)
      .end();
  });
}

export const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

/** What `azimuth token add` has printed. */
export function printedToken({ code, out, err }: Ended): string {
  assert.equal(code, 0, err);
  assert.match(out, /^azimuth_[\w-]{43}\n$/);
  return out.trim();
}
