// SPDX-License-Identifier: Apache-2.0
/**
 * Boots an image of qemu-image.ts. The guest has four cards with four queues each, and an e1000. They
 * are joined by a bridge in a network namespace that has nothing else, and ends with the emulator.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";

export interface Machine {
  /** Runs a script as root, and returns its output. Rejects if it fails. One at a time. */
  run(script: string): Promise<string>;
  write(path: string, content: string): Promise<unknown>;
  /** Loses the page cache of the guest. */
  cutPower(): Promise<void>;
}

const EMULATORS = {
  amd64: { command: "qemu-system-x86_64 -cpu Westmere", console: "ttyS0" },
  arm64: { command: "qemu-system-aarch64 -machine virt -cpu cortex-a72", console: "ttyAMA0" },
};

/** Most of these only save time. */
const KERNEL_OPTIONS =
  "rw loglevel=1 panic=-1 systemd.show_status=0 mitigations=off nowatchdog tsc=reliable no_timer_check cryptomgr.notests init_on_alloc=0";

const BOOT = `ip link add switch up type bridge mcast_snooping 0
for n in 0 1 2 3; do
  ip tuntap add tap$n mode tap multi_queue vnet_hdr
  ip link set tap$n up master switch
  cards="$cards -netdev tap,id=n$n,ifname=tap$n,script=no,downscript=no,queues=4,vhost=off"
  cards="$cards -device virtio-net-pci,netdev=n$n,mq=on,vectors=10,romfile="
done
exec setpriv --pdeathsig KILL "$@" -nodefaults -no-reboot -display none -serial stdio -m 4096 \\
  -accel tcg,thread=multi,tb-size=1024 -kernel vmlinuz -initrd initrd -drive file=disk,format=raw,if=virtio,cache=unsafe \\
  $cards -netdev hubport,id=old,hubid=0 -device e1000,netdev=old,romfile=`;

/** Boots an emulated machine, and returns functions to run scripts on it and cut its power. */
export async function bootMachine(
  t: TestContext,
  folder: string,
  architecture: keyof typeof EMULATORS,
  processors: number,
): Promise<Machine> {
  const { command, console } = EMULATORS[architecture];
  const words = [
    ...command.split(" "),
    "-smp",
    `${processors}`,
    "-append",
    `console=${console} ${KERNEL_OPTIONS}`,
  ];
  const child = spawn("unshare", ["--net", "sh", "-ec", BOOT, "sh", ...words], { cwd: folder });
  const ended = once(child, "exit");
  const cutPower = async () => {
    child.kill("SIGKILL");
    await ended;
  };
  t.after(cutPower);

  let log = "";
  child.stderr.on("data", (part) => (log += part));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  async function readResult(script: string): Promise<string> {
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      const [, code, encoded] = /@@ (\d+) (\S*)$/.exec(line.value) ?? [];
      if (encoded === undefined) {
        log += `${line.value}\n`;
        continue;
      }
      const output = Buffer.from(encoded, "base64").toString();
      assert.equal(code, "0", `$ ${script}\n${output}`);
      return output.trim();
    }
    assert.fail(`the machine has ended:\n${log}`);
  }

  const run = (script: string) => {
    child.stdin.write(`${Buffer.from(script).toString("base64")}\n`);
    return readResult(script);
  };
  await readResult("boot");
  return { run, write: (path, content) => run(`cat >${path} <<'END'\n${content}\nEND`), cutPower };
}
