// SPDX-License-Identifier: Apache-2.0
/**
 * A program that asks servers until its input ends, for a network namespace: `NAME HOST:PORT…`. It prints a
 * line when all of them answer, and at its end how many queries each has lost.
 *
 * The address of the name counts the changes. It fails if an answer has none, or an earlier one than before.
 */
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { startLoad } from "./daemon-client.ts";

const [name = "", ...servers] = process.argv.slice(2);
const loads = servers.map((server) => {
  const [host = "", port] = server.split(":");
  let latest = 0;
  return startLoad(
    { host, port: Number(port) },
    {
      clients: 1,
      query: { name, type: "A" },
      check({ answers }) {
        const change = answers[0]?.rdata[3] ?? -1;
        assert.ok(change >= latest, `${server} serves ${change} after ${latest}`);
        latest = change;
      },
    },
  );
});
while (loads.some((load) => load.answered() + load.lost() === 0)) await pause(10);
console.log("asking");
await text(process.stdin);
await Promise.all(loads.map((load) => load.stop()));
console.log(JSON.stringify(loads.map((load) => load.lost())));
