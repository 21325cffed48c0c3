// SPDX-License-Identifier: Apache-2.0
/** Clients that change records over HTTP, and what is measured with them. */
import { Agent, type RequestOptions, request } from "node:http";
import { median } from "../support/kit.ts";
import { openAsker } from "../support/server.ts";

export const APEX = "bench.example.";
export const WRITERS = 32;

/** Resolves with the status; 0 without a reply. */
export type Send = (method: string, path: string, body?: object) => Promise<number>;

/** Connections stay open if the server lets them. */
export function clientOf(to: RequestOptions): Send {
  const agent = new Agent({ keepAlive: true });
  return (method, path, body) =>
    new Promise((resolve) => {
      const text = body === undefined ? "" : JSON.stringify(body);
      const headers = {
        ...to.headers,
        ...(body && { "content-type": "application/json" }),
        "content-length": text.length,
      };
      request({ ...to, method, path, agent, headers }, (reply) => {
        reply.resume().on("end", () => resolve(reply.statusCode!));
      })
        .on("error", () => resolve(0))
        .end(text);
    });
}

/** Gives a name of a zone this address; false if the server has refused. */
export type Write = (name: string, address: string) => Promise<boolean>;

export function writerOf(send: Send, zone = APEX): Write {
  return async (name, address) => {
    const path = `/api/v1/zones/${zone}/records/${name}/A`;
    return (await send("PUT", path, { ttl: 60, data: [address] })) === 200;
  };
}

let written = 0;

/** Another one each time, so that every request is a change. */
export function nextAddress(): string {
  written += 1;
  return `11.${(written >> 16) & 255}.${(written >> 8) & 255}.${written & 255}`;
}

/** A zone with the names h0, h1 … */
export function zoneText(names: number): string {
  const rows = Array.from({ length: names }, (_, i) => {
    return `h${i} A 10.${(i >> 16) & 255}.${(i >> 8) & 255}.${i & 255}\n`;
  });
  return `$TTL 60\n@ SOA ns1 host 1 7200 1800 1209600 60\n@ NS ns1\nns1 A 192.0.2.1\n${rows.join("")}`;
}

/** One server or several that serve the same zones. */
export interface Side {
  readonly writes: readonly Write[];
  /** Where they answer DNS. */
  readonly ports: readonly number[];
}

export interface Round {
  readonly perSec: number;
  readonly failed: number;
  /** Of one writer, who meets no locks. */
  readonly alonePerSec: number;
  readonly servedMs: number;
}

export async function measureRound(side: Side, secs: number, singles: number): Promise<Round> {
  const rate = await measureRate(side, WRITERS, secs);
  const { perSec: alonePerSec } = await measureRate(side, 1, secs / 2);
  return { ...rate, alonePerSec, servedMs: await measureServed(side, singles) };
}

async function measureRate({ writes }: Side, writers: number, secs: number) {
  const begun = performance.now();
  let done = 0;
  let failed = 0;
  const run = async (_: unknown, writer: number): Promise<void> => {
    const write = writes[writer % writes.length]!;
    for (let i = 0; performance.now() < begun + secs * 1000; i += 1) {
      const name = `h${writer + WRITERS * (i % 30)}.${APEX}`;
      if (await write(name, nextAddress())) done += 1;
      else failed += 1;
    }
  };
  await Promise.all(Array.from({ length: writers }, run));
  return { perSec: (1000 * done) / (performance.now() - begun), failed };
}

const SERVED_MS_MAX = 30_000;

/** The median from a request until all servers answer with its address. */
export async function measureServed({ writes, ports }: Side, count: number): Promise<number> {
  const askers = await Promise.all(ports.map((port) => openAsker(port)));
  const times: number[] = [];
  try {
    for (let i = 0; i < count; i += 1) {
      const [name, address] = [`h${i}.${APEX}`, nextAddress()];
      const begun = performance.now();
      if (!(await writes[i % writes.length]!(name, address)))
        throw new Error("a change has failed");
      const wait = async ({ ask }: (typeof askers)[number]): Promise<void> => {
        while ((await ask(name, 100)) !== address) {
          if (performance.now() > begun + SERVED_MS_MAX) throw new Error(`${name} is not served`);
        }
      };
      await Promise.all(askers.map(wait));
      times.push(performance.now() - begun);
    }
  } finally {
    for (const asker of askers) asker.close();
  }
  return median(times);
}
