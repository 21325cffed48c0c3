// SPDX-License-Identifier: Apache-2.0
/**
 * Has the verifier of another Linux judge the program at XDP: `npm run verify:xdp -- /boot/vmlinuz-6.1.0-…`.
 * Old verifiers walk far more paths than new ones, so loading it on this machine shows little. Needs QEMU and cpio.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "./native/cmake.ts";

const SOURCES = [
  "verify/init.cc",
  "src/addon/xdp_program.cc",
  "src/addon/xdp_link.cc",
  "src/addon/bpf.cc",
];
const LINES_MAX = 40;

const linux = process.argv[2];
if (linux === undefined) throw new Error("name the image of a Linux kernel");
const folder = mkdtempSync(join(tmpdir(), "azimuth-verify-"));
try {
  const [init, archive] = [join(folder, "init"), join(folder, "initrd")];
  execFileSync("c++", ["-std=c++20", "-static", "-I.", ...SOURCES, "-o", init], {
    cwd: join(ROOT, "native"),
  });
  const packing = { cwd: folder, input: "init\n", maxBuffer: 1 << 26 };
  writeFileSync(archive, execFileSync("cpio", ["--quiet", "-o", "-H", "newc"], packing));
  const machine = ["-m", "1024", "-nographic", "-no-reboot", "-nic", "none"];
  const boot = ["-kernel", linux, "-initrd", archive, "-append", "console=ttyS0 quiet panic=-1"];
  const said = execFileSync("qemu-system-x86_64", [...machine, ...boot], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  // The firmware clears the terminal before Linux starts.
  const lines = said.split(/\r?\n/).filter((line) => line !== "" && !line.includes("\u001b"));
  console.log(lines.slice(-LINES_MAX).join("\n"));
  process.exitCode = lines.includes("accepted") ? 0 : 1;
} finally {
  rmSync(folder, { recursive: true });
}
