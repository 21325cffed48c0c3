// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks new addresses of voters that the cluster has not committed yet.
 *
 * A commit needs a majority, which may need the voter that has moved. So `azimuth move` saves the
 * new address in a file, the voter sends it in each `hello` frame, and the others connect to it
 * there. Once that works, the voter proposes the address.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { type NamedAddress, parsePeerAddress } from "../../state/config/listen.ts";
import { defineStateFile, logReadProblem, parseRows } from "../../state/files/state-file.ts";
import type { SavedCluster, ServerChange } from "../../state/revision/changes.ts";

const FILE_NAME = "moves.json";

const file = defineStateFile(FILE_NAME, {
  sizeMax: 1024 * 1024,
  parse: (document) =>
    parseRows(document, "moves", ({ name, address }) =>
      typeof name === "string" && typeof address === "string" ? { name, address } : null,
    ),
});

/** Saves a move for the next start of the server. A null `address` removes it. */
export function saveMove(stateFolder: string, name: string, address: string | null): void {
  const moves = (file.peek(stateFolder) ?? []).filter((move) => move.name !== name);
  if (address !== null) moves.push({ name, address });

  if (moves.length === 0) file.remove(stateFolder);
  else file.write(stateFolder, { moves });
}

export function isMoving(stateFolder: string, name: string): boolean {
  return file.peek(stateFolder)?.some((move) => move.name === name) ?? false;
}

interface MovesOptions {
  readonly name: string;
  readonly stateFolder: string;
  readonly state: Pick<SavedCluster, "servers">;
  readonly log: Log;
}

interface Proposer {
  /** Resolves when this server has applied everything that the cluster has committed. */
  confirm(): Promise<void>;
  changeServer(change: ServerChange): Promise<void>;
}

interface Move {
  readonly address: string;
  /**
   * The time of the committed change of that server which this move overrides; undefined if there
   * is none. Any other change ends the move.
   */
  readonly overridesMs: number | undefined;
  /** Whether the move is also in the file. */
  readonly isSaved: boolean;
}

export class Moves {
  readonly #options: MovesOptions;
  readonly #moves = new Map<string, Move>();
  #isProposing = false;

  constructor(options: MovesOptions) {
    this.#options = options;
    const saved = file.read(options.stateFolder);
    logReadProblem(options.log, FILE_NAME, saved);
    for (const { name, address } of saved.value ?? []) this.add(name, address, true);
  }

  add(name: string, address: string, isSaved = this.#moves.get(name)?.isSaved ?? false): void {
    if (parsePeerAddress(address) === null) return;
    this.#moves.set(name, { address, overridesMs: this.#findChange(name)?.atMs, isSaved });
  }

  /** The address that this server is moving to; undefined if it is not moving. */
  ownAddress(): string | undefined {
    return this.#moves.get(this.#options.name)?.address;
  }

  /** Replaces the addresses of the servers that are moving. */
  redirect(servers: readonly NamedAddress[]): readonly NamedAddress[] {
    return servers.map((server) => {
      const move = this.#moves.get(server.name);
      return move ? { name: server.name, address: parsePeerAddress(move.address)! } : server;
    });
  }

  /**
   * Proposes this server's new address, and forgets finished moves. A failure is retried at the
   * next poll.
   */
  poll(proposer: Proposer): void {
    if (this.#isProposing || this.#moves.size === 0) return;

    this.#isProposing = true;
    this.#settle(proposer)
      .catch((error) =>
        this.#options.log.debug(
          { reason: reasonOf(error) },
          "the new address of a server could not be recorded yet",
        ),
      )
      .finally(() => void (this.#isProposing = false));
  }

  /**
   * Handles each move. This server's own is proposed, unless it is committed or the server was
   * removed. That of another server is kept until the cluster has any new change of that server.
   * All others are over, and are forgotten.
   */
  async #settle({ confirm, changeServer }: Proposer): Promise<void> {
    await confirm();

    for (const [name, { address, overridesMs, isSaved }] of this.#moves) {
      const change = this.#findChange(name);
      const isUncommitted = change?.address !== address && !change?.removed;
      if (isUncommitted && name === this.#options.name)
        await changeServer({
          name,
          address,
          removed: false,
          author: "azimuth move",
          atMs: Date.now(),
        });
      else if (isUncommitted && change?.atMs === overridesMs) continue;

      // `azimuth move` may have saved another address for this server meanwhile. That one stays in
      // the file.
      const { stateFolder } = this.#options;
      const saved = isSaved
        ? file.peek(stateFolder)?.find((move) => move.name === name)
        : undefined;
      if (saved && (saved.address === address || name !== this.#options.name))
        saveMove(stateFolder, name, null);
      this.#moves.delete(name);
    }
  }

  /** Returns the committed change of a server: its addition, new address or removal. */
  #findChange(name: string): ServerChange | undefined {
    return this.#options.state.servers.find((change) => change.name === name);
  }
}
