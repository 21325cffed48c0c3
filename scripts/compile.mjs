// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles the program to JavaScript: `npm run build` to dist/, `node scripts/compile.mjs FOLDER`
 * elsewhere.
 *
 * Each thread of the server reads its program for itself. The packages that it uses have six hundred
 * small files, which cost a thread more time than its own work until the first answer: what is made
 * here are few files, with the packages in them. THIRD-PARTY-NOTICES.txt has their licences.
 *
 * A module of which a thread uses no export is left out of its program, unless `sideEffects` in package.json
 * lists it. Otherwise one imported constant could make a thread build all schemas of the configuration.
 *
 * Plain JavaScript, because `npm install` may run it with a Node that cannot read types.
 */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { buildConsole } from "./build-console.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** What is started or imported by its path: the program, the threads, the loader of the addon. */
const ENTRIES = [
  "src/app/server/main.ts",
  "src/runtime/dataplane/native.ts",
  ...[
    "cluster",
    "control",
    "databases",
    "discovery",
    "prober",
    "strategy",
    "stream",
    "transfer",
    "udp",
    "xdp",
  ].map((one) => `workers/${one}/index.ts`),
  "workers/compiler.ts",
  "workers/failover.ts",
  "workers/launcher.ts",
  "workers/store.ts",
  "workers/verifier.ts",
  "workers/trial.ts",
  "workers/impact.ts",
];

/** Entries keep the paths that they have in released packages, which are two folders deep like those of the threads. */
const COMPILED_NAMES = {
  "src/app/server/main.ts": "src/server/main",
  "src/runtime/dataplane/native.ts": "src/dataplane/native",
};

/** Packages that find files of their own by their place, and what is used only where it is installed. */
const OUTSIDE = ["piscina", "wasmoon", "@ip-location-db/*", "pino-pretty"];
/** What packages load for features that are off: channelz and load reports, schemas, injected requests. */
const UNUSED = [
  "@grpc/proto-loader",
  "@fastify/ajv-compiler",
  "@fastify/fast-json-stringify-compiler",
  "light-my-request",
];
/** Packages in the older format call it, and a module has none. */
const REQUIRE =
  'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url);';
/** Lists the packages in the program, so that a test can tell whether all are credited. */
const BUNDLED = "bundled-packages.txt";

/**
 * Takes what the program needs of Node by `require`: an `import` looks at every name of a module, and so
 * loads what stands behind some of them, in each thread anew.
 */
const requireBuiltins = {
  name: "require-builtins",
  setup({ onLoad }) {
    onLoad({ filter: /\/(?:src|workers)\/.*\.ts$/ }, ({ path }) => {
      const text = readFileSync(path, "utf8");
      return { contents: text.replace(BUILTIN_IMPORT, requireInstead), loader: "ts" };
    });
  },
};
const BUILTIN_IMPORT = /^import \{([^}]*)\} from ("node:[^"]+");/gm;

function requireInstead(_statement, list, from) {
  const names = list.split(",").map((name) => name.trim());
  const values = names.filter((name) => name !== "" && !name.startsWith("type "));
  return `const { ${values.join(", ").replaceAll(" as ", ": ")} } = require(${from});`;
}

/**
 * Fastify requires these at its start, for servers and plug-ins that the API does not have. They stay in the
 * program, and run when one of their names is first read.
 */
const deferForFastify = {
  name: "defer-for-fastify",
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^(?:semver|node:http2|node:https)$/ }, ({ path, importer, resolveDir }) =>
      /node_modules.fastify.lib/.test(importer)
        ? { path, namespace: "deferred", pluginData: resolveDir }
        : null,
    );
    onLoad({ filter: /./, namespace: "deferred" }, ({ path, pluginData }) => ({
      contents: `module.exports = new Proxy({}, { get: (_, name) => require("${path}")[name] });`,
      resolveDir: pluginData,
    }));
  },
};

/** By entry: its core, the module that it imports on demand and that has most of its program. */
const CORES = {
  "src/app/server/main.ts": "src/app/server/actions.ts",
  "workers/control/index.ts": "workers/control/run.ts",
};

/**
 * The bundler makes one file of the modules that the same `import()` calls lead to. Each call uses another
 * part of the core, which would be cut into nearly two hundred files. So each call leads to all of it:
 * it is loaded by then anyway.
 */
function keepTogether(entry) {
  const setup = ({ onLoad, onResolve }) => {
    if (!(entry in CORES)) return;
    onResolve({ filter: /^\..*\.ts$/ }, ({ kind, importer, path, resolveDir }) => {
      // The entry itself chooses whether the core is needed.
      if (kind !== "dynamic-import" || importer === join(root, entry)) return null;
      return { path: relative(root, join(resolveDir, path)), namespace: "on-demand" };
    });
    onLoad({ filter: /./, namespace: "on-demand" }, ({ path }) => ({
      contents: `import "./${CORES[entry]}"; export * from "./${path}";`,
      resolveDir: root,
    }));
  };
  return { name: "keep-together", setup };
}

/** Writes the compiled program into `folder`; what was there before goes away. */
export async function compile(folder = join(root, "dist")) {
  await buildConsole();
  // What is left of deleted sources would go along.
  rmSync(folder, { recursive: true, force: true });
  const { engines } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const options = {
    absWorkingDir: root,
    outdir: folder,
    // As deep as the entries, since some look for their neighbours from where they stand.
    chunkNames: "src/shared/[name]-[hash]",
    bundle: true,
    splitting: true,
    external: [...OUTSIDE, ...UNUSED],
    banner: { js: REQUIRE },
    metafile: true,
    // Each thread reads its text and keeps it, at two bytes a character if one comment is not ASCII.
    // Names stay, for stacks and profiles.
    minifyWhitespace: true,
    lineLimit: 160,
    platform: "node",
    format: "esm",
    target: `node${engines.node.replace(/[^\d.]/g, "")}`,
    logLevel: "warning",
  };
  // One by one: what several threads need would else be in a hundred small files, and a thread takes
  // longer to find and open these than to read what they hold.
  const built = await Promise.all(
    ENTRIES.map((one) =>
      build({
        ...options,
        entryPoints: [{ in: one, out: COMPILED_NAMES[one] ?? one.replace(/\.ts$/, "") }],
        plugins: [requireBuiltins, deferForFastify, keepTogether(one)],
      }),
    ),
  );
  cpSync(join(root, "data"), join(folder, "data"), { recursive: true });
  const inputs = built.flatMap(({ metafile }) => Object.keys(metafile.inputs));
  writeFileSync(join(folder, BUNDLED), `${packageFolders(inputs).join("\n")}\n`);
}

/** Folders of the packages that any of these files belong to. */
function packageFolders(files) {
  const folders = files.flatMap((file) => {
    const found = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file);
    return found === null ? [] : [found[0]];
  });
  return [...new Set(folders)].sort();
}

if (process.argv[1] !== undefined && resolve(process.argv[1]) === fileURLToPath(import.meta.url)) {
  const [, , folder] = process.argv;
  if (folder?.startsWith("-")) throw new Error("usage: node scripts/compile.mjs [FOLDER]");
  await compile(folder === undefined ? undefined : resolve(folder));
}
