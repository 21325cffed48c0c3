// SPDX-License-Identifier: Apache-2.0
/** Tokens with rights, and requests that send them. */
import { createHash } from "node:crypto";
import type { Rights } from "../../src/steering/resource/types.ts";
import type { ApiReply, TestDaemon } from "./daemon.ts";

/** The section `apiAccess.tokens`. Each token is its own name. */
export function tokensOf(all: Readonly<Record<string, Rights>>, role = "operate"): object {
  const rows = Object.entries(all).map(([name, rights]) => {
    return [name, { role, rights, sha256: createHash("sha256").update(name).digest("hex") }];
  });
  return Object.fromEntries(rows);
}

export type Requester = (
  method: string,
  path: string,
  document?: object,
) => Promise<Pick<ApiReply, "status" | "text" | "body">>;

export function requesterOf(
  { daemon }: { daemon: Pick<TestDaemon["daemon"], "api"> },
  token: string,
): Requester {
  const url = daemon.api.find((address) => address.startsWith("http://"))!;
  return async (method, path, document) => {
    const headers = { "x-api-key": token, "content-type": "application/json", connection: "close" };
    const body = document === undefined ? null : JSON.stringify(document);
    const reply = await fetch(url + path, { method, headers, body });
    const text = await reply.text();
    const isJson = /json/.test(reply.headers.get("content-type") ?? "") && text !== "";
    return { status: reply.status, text, body: isJson ? JSON.parse(text) : null };
  };
}
