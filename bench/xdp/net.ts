// SPDX-License-Identifier: Apache-2.0
/**
 * A pair of virtual interfaces whose frames are received by threads of their own (threaded NAPI), so that
 * the system accounts for them: otherwise the time is charged to the process that runs at the
 * moment.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { findCompiler } from "../../scripts/xdp/compile.ts";
import { createNet, type Net, netnsReason, type Side } from "../../test/support/netns.ts";
import { findProgram } from "../peers/servers/all.ts";

/** Why nothing can be measured here; null if it can. */
export function whyNoNet(): string | null {
  const reason = netnsReason();
  if (reason !== false) return reason;
  if (findCompiler() === null) return "clang with the target bpf is not installed";
  for (const program of ["ethtool", "taskset"]) {
    if (findProgram(program) === null) return `${program} is not installed`;
  }
  return null;
}

/** Compiles bare.cc into the folder; gives the object file. */
export function compileBare(folder: string): string {
  const object = join(folder, "bare.o");
  const flags = ["-target", "bpfel", "-std=c++20", "-O2", "-Wall", "-Werror", "-g"];
  const source = join(import.meta.dirname, "bare.cc");
  run(findCompiler()!.program, ...flags, "-c", source, "-o", object);
  return object;
}

export interface BenchNet {
  readonly net: Net;
  /** The thread that receives what is sent to the server. */
  readonly receiver: number;
  /** Those that receive what is on its way to the client or, with `asFromCard`, between both. */
  readonly otherReceivers: readonly number[];
  /** Whether the server's interface has a program at the moment, and in which mode. */
  program(): "native" | "generic" | null;
  /** Puts a program of bare.cc on the server's interface. */
  attachBare(mode: "native" | "generic", section: string): void;
  /** Gives each query the room that a signed answer needs. */
  padQueries(): void;
  close(): void;
}

/**
 * Makes both sides; the client's end has a program, the server's none. `asFromCard`: no frame that the
 * server receives was a socket buffer before.
 */
export function openNet(object: string, asFromCard: boolean): BenchNet {
  const cleanUps: (() => void)[] = [];
  const close = (): void => {
    for (const cleanUp of cleanUps.splice(0)) cleanUp();
  };
  const after = (cleanUp: () => void): number => cleanUps.push(cleanUp);
  const net = createNet({ after } as unknown as TestContext);
  const { server, client } = net;
  const attach = (side: Side, mode: string, section: string): void => {
    net.ip(side, "link", "set", "dev", side.interfaceName, mode, "obj", object, "sec", section);
  };
  try {
    const between = asFromCard ? putBetween(net, object, cleanUps) : [];
    const [receiver, clientReceiver] = [server, client].map((side) => receiveByThread(net, side));
    attach(client, "xdpdrv", "xdp/pass");
    return {
      net,
      receiver: receiver!,
      otherReceivers: [clientReceiver!, ...between],
      close,
      padQueries() {
        const where = ["add", "dev", client.interfaceName];
        runInside(net, client, "tc", "qdisc", ...where, "clsact");
        runInside(
          net,
          client,
          "tc",
          "filter",
          ...where,
          "egress",
          "bpf",
          "da",
          "obj",
          object,
          "sec",
          "tc",
        );
      },
      program() {
        const text = net.ip(server, "link", "show", server.interfaceName);
        return /xdpgeneric/.test(text) ? "generic" : /xdp/.test(text) ? "native" : null;
      },
      attachBare: (mode, section) =>
        attach(server, mode === "native" ? "xdpdrv" : "xdpgeneric", section),
    };
  } catch (error) {
    close();
    throw error;
  }
}

/**
 * Puts a namespace between both sides whose programs hand every frame on; gives their threads. What the
 * server receives is then no socket buffer yet, as from a network card: a virtual interface alone has to
 * copy each socket buffer for a program in native mode, to make room in front.
 *
 * Counted for the server: to take a frame from the queue, to make a socket buffer of it where there is no
 * program, and to put the answer into the queue of the next one. Not counted: what the threads in
 * between do, and so all that the driver of a network card would do, such as providing buffers and
 * clearing away what was sent. That is about the same for each side, so with a card ratios are
 * smaller. Sockets also sum up all datagrams here, which cards mostly do for them.
 */
function putBetween(net: Net, object: string, cleanUps: (() => void)[]): readonly number[] {
  const namespace = `${net.server.namespace}-between`;
  const ip = (...args: readonly string[]): void => run("ip", ...args);
  ip("netns", "add", namespace);
  cleanUps.push(() => spawnSync("ip", ["netns", "delete", namespace]));
  net.ip(net.server, "link", "delete", net.server.interfaceName);
  const ends = [
    { side: net.client, name: "toclient", index: 1001 },
    { side: net.server, name: "toserver", index: 1002 },
  ];
  for (const { side, name, index } of ends) {
    const peer = ["peer", "name", side.interfaceName, "netns", side.namespace];
    ip("-n", namespace, "link", "add", name, "index", `${index}`, "type", "veth", ...peer);
    net.ip(side, "address", "add", `${side.v4}/24`, "dev", side.interfaceName);
    net.ip(side, "address", "add", `${side.v6}/64`, "dev", side.interfaceName, "nodad");
    net.ip(side, "link", "set", side.interfaceName, "up");
    ip("-n", namespace, "link", "set", name, "up");
    runInside(net, side, "ethtool", "-K", side.interfaceName, "tx", "off");
  }
  return ends.map(({ name, index }) => {
    // To the other one.
    const section = `xdp/to${index === 1001 ? 1002 : 1001}`;
    ip("-n", namespace, "link", "set", "dev", name, "xdpdrv", "obj", object, "sec", section);
    const before = receiversOf(name);
    const file = `/sys/class/net/${name}/threaded`;
    run("ip", "netns", "exec", namespace, "sh", "-c", `echo 1 > ${file}`);
    return newReceiver(name, before);
  });
}

/** Gives the receiving thread of an interface, which it has none of as it is made. */
function receiveByThread(net: Net, side: Side): number {
  const before = receiversOf(side.interfaceName);
  // Only so does the far end of a virtual interface receive by NAPI, if it has no program.
  const offloads = ["gro", "on", "tso", "off", "gso", "off"];
  runInside(net, side, "ethtool", "-K", side.interfaceName, ...offloads);
  const file = `/sys/class/net/${side.interfaceName}/threaded`;
  runInside(net, side, "sh", "-c", `echo 1 > ${file}`);
  return newReceiver(side.interfaceName, before);
}

/** The thread that receives for an interface of that name and was not there before. */
function newReceiver(interfaceName: string, before: readonly number[]): number {
  const [thread] = receiversOf(interfaceName).filter((pid) => !before.includes(pid));
  if (thread === undefined) throw new Error(`${interfaceName} has no thread that receives`);
  return thread;
}

/** Threads of the system that receive for interfaces of that name, in whatever namespace. */
function receiversOf(interfaceName: string): readonly number[] {
  return readdirSync("/proc").flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const comm = readFileSync(`/proc/${name}/comm`, "utf8");
      return comm.startsWith(`napi/${interfaceName}-`) ? [Number(name)] : [];
    } catch {
      // Ended meanwhile.
      return [];
    }
  });
}

function runInside(net: Net, side: Side, ...command: readonly string[]): void {
  const [program, args] = net.inside(side, ...command);
  run(program, ...args);
}

function run(program: string, ...args: readonly string[]): void {
  const done = spawnSync(program, args, { encoding: "utf8" });
  if (done.status === 0) return;
  throw new Error(`${program} ${args.join(" ")}: ${done.stderr ?? done.error?.message}`);
}
