// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { openScreen } from "../../../../src/runtime/terminal/screen.ts";

/** A terminal of 40 × 10 characters that notes what happens to it. */
function fakeTty() {
  const told = { text: "", raw: [] as boolean[] };
  const input = Object.assign(new EventEmitter(), {
    isTTY: true as const,
    setRawMode: (raw: boolean) => told.raw.push(raw),
    resume: () => {},
    pause: () => {},
  });
  const output = Object.assign(new EventEmitter(), {
    columns: 40,
    rows: 10,
    write: (text: string) => {
      told.text += text;
      return true;
    },
  });
  const screen = openScreen(input as never, output as never);
  return { told, input, output, screen };
}

test("a key press ends the wait, and the terminal is restored", async () => {
  for (const key of ["q", "\u0003", "\u001b"]) {
    const { told, input, screen } = fakeTty();
    assert.deepEqual(screen.size(), { columns: 40, rows: 10 });
    screen.draw("one\ntwo\n");
    assert.match(told.text, /one\u001b\[K\r\ntwo\u001b\[K\u001b\[J$/);
    const waiting = screen.wait(600_000);
    input.emit("data", "x");
    input.emit("data", "\u001b[A");
    input.emit("data", key);
    assert.equal(await waiting, false);
    assert.equal(await screen.wait(600_000), false, "it stays over");
    screen.close();
    assert.deepEqual(told.raw, [true, false]);
    assert.ok(told.text.endsWith("\u001b[?1049l"));
    assert.equal(input.listenerCount("data"), 0);
  }
});

test("a resized terminal is redrawn at once", async () => {
  const { output, screen } = fakeTty();
  const waiting = screen.wait(600_000);
  output.emit("resize");
  assert.equal(await waiting, true);
  assert.equal(await screen.wait(1), true);
  screen.close();
});
