// SPDX-License-Identifier: Apache-2.0
/**
 * Provides a full-screen display that `azimuth top` redraws until the user quits.
 *
 * It uses the alternate screen, so the previous content returns when the program ends for any
 * reason. The terminal truncates long lines, because it knows the width of each character.
 */
import type { ReadStream, WriteStream } from "node:tty";

export interface Screen {
  readonly size: () => { readonly columns: number; readonly rows: number };
  /** Each line of `text` ends in a newline. */
  readonly draw: (text: string) => void;
  /** Waits for `ms`, or until the size changes. Resolves to false if the user quits. */
  readonly wait: (ms: number) => Promise<boolean>;
  readonly close: () => void;
}

type Input = Pick<ReadStream, "isTTY" | "setRawMode" | "on" | "off" | "resume" | "pause">;
type Output = Pick<WriteStream, "columns" | "rows" | "write" | "on" | "off">;

/**
 * OPEN switches to the alternate screen, hides the cursor and disables line wrapping. CLOSE undoes
 * that.
 */
const OPEN = "\u001b[?1049h\u001b[?25l\u001b[?7l";
const CLOSE = "\u001b[?7h\u001b[?25h\u001b[?1049l";
/** q, Ctrl-C, Ctrl-D and Escape alone. */
const QUIT = /^[qQ\u0003\u0004]|^\u001b$/;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export function openScreen(input: Input = process.stdin, output: Output = process.stdout): Screen {
  let isOver = false;
  let wake = (): void => {};
  const quit = (): void => {
    isOver = true;
    wake();
  };
  const onKey = (typed: Buffer | string): void => {
    if (QUIT.test(String(typed))) quit();
  };
  const onResize = (): void => wake();
  const restore = (): void => void output.write(CLOSE);

  // If the input is not a terminal, Ctrl-C arrives as a signal instead of a key.
  const hasKeys = input.isTTY === true;
  if (hasKeys) input.setRawMode(true);
  input.on("data", onKey);
  input.resume();
  output.on("resize", onResize);
  for (const signal of SIGNALS) process.on(signal, quit);
  process.once("exit", restore);
  output.write(OPEN);

  return {
    size: () => ({ columns: output.columns || 80, rows: output.rows || 24 }),
    draw(text) {
      const lines = text.replaceAll("\n", "\u001b[K\r\n").replace(/\r\n$/, "");
      output.write(`\u001b[H${lines}\u001b[J`);
    },
    async wait(ms) {
      if (!isOver) {
        await new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, ms);
          wake = () => {
            clearTimeout(timer);
            resolve();
          };
        });
      }
      return !isOver;
    },
    close() {
      process.off("exit", restore);
      for (const signal of SIGNALS) process.off(signal, quit);
      output.off("resize", onResize);
      input.off("data", onKey);
      if (hasKeys) input.setRawMode(false);
      input.pause();
      restore();
    },
  };
}
