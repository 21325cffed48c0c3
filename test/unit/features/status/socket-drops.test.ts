// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { endianness } from "node:os";
import { test } from "node:test";
import { readSocketDrops } from "../../../../src/features/status/socket-drops.ts";

const HEAD = "   sl  local_address rem_address   st tx_queue rx_queue … inode ref pointer drops";
const row = (local: string, drops: number) =>
  `  655: ${local} 00000000:0000 07 00000000:00000000 00:00000000 00000000 0 0 6326843 2 0000 ${drops}`;

test("drops are summed over the sockets of one address, and other sockets are ignored", () => {
  const isLittle = endianness() === "LE";
  const v4 = isLittle ? "0100007F:0035" : "7F000001:0035";
  const v6 = isLittle
    ? "B80D0120000000000000000001000000:0035"
    : "20010DB8000000000000000000000001:0035";
  const files: Readonly<Record<string, string>> = {
    "/proc/net/udp": [HEAD, row(v4, 7), row(v4, 5), row("3500007F:0035", 100), ""].join("\n"),
    "/proc/net/udp6": [HEAD, row(v6, 3), ""].join("\n"),
  };
  const drops = readSocketDrops(["127.0.0.1:53", "[2001:db8::1]:53"], (file) => files[file]!);
  assert.deepEqual(
    [...drops],
    [
      ["127.0.0.1:53", 12],
      ["[2001:db8::1]:53", 3],
    ],
  );
  const missing = (): string => {
    throw new Error("ENOENT");
  };
  assert.equal(readSocketDrops(["127.0.0.1:53"], missing).size, 0);
});

test("a socket of this process is found", async (t) => {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.after(() => socket.close());
  await once(socket, "listening");
  const address = `127.0.0.1:${socket.address().port}`;
  assert.deepEqual([...readSocketDrops([address])], [[address, 0]]);
});
