// test: what an operator can do to the directories of a machine that is down, and which records its disk
// holds. It shares no code with the product's salvage.

import type { Codecs } from "../../../base/ports/codecs.ts";
import { FileContent } from "../../../base/virtual/file-content.ts";
import { VirtualFolder } from "../../../base/virtual/name-tree.ts";
import { batch, batchHeaderBytes, crcCoversFrom } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import type { SimNode } from "../sim-node.ts";

/** A copy of the folder as readers see it; null if there is none. */
export function copyOf(node: SimNode, path: string): VirtualFolder | null {
  const found = node.machine.disk.names.find(path);
  return found instanceof VirtualFolder ? clone(found) : null;
}

function clone(folder: VirtualFolder): VirtualFolder {
  const copy = new VirtualFolder();
  const store = folder.store as { entries: Map<string, Uint8Array> } | null;
  if (store !== null) copy.store = { entries: new Map(store.entries), openIn: null };
  for (const [name, entry] of folder.entries) {
    let copied: VirtualFolder | FileContent = new FileContent();
    if (entry instanceof VirtualFolder) copied = clone(entry);
    else {
      copied.write(0, entry.current.view());
      copied.settle(copied.mark());
    }
    copy.set(name, copied);
    copy.durable.set(name, copied);
  }
  return copy;
}

/** Puts a copy of `folder` at the path, or removes what is there, on stable storage too. */
export function put(node: SimNode, path: string, folder: VirtualFolder | null): void {
  const { disk } = node.machine;
  // No earlier change of a name may come back.
  disk.powerCut("kept");
  disk.names.drop(path);
  if (folder === null) return;
  const { folder: parent, name } = disk.names.place(path, "mount");
  const copy = clone(folder);
  parent.set(name, copy);
  parent.durable.set(name, copy);
}

/** The files of all partitions, and the checkpoints. */
export function filesOf(node: SimNode): { path: string; file: FileContent }[] {
  return node.machine.disk.names
    .files()
    .filter(
      ({ path }) => /^\/data\d?\//.test(path) && !/__cluster_metadata|-aside|-delete|meta\.prop/.test(path),
    );
}

/** As "OFFSET VALUE": the records in intact batches of any segment on these disks, wherever it is. */
export function intactRecords(nodes: readonly SimNode[], codecs: Codecs): Set<string> {
  const found = new Set<string>();
  for (const { path, file } of nodes.flatMap(({ machine }) => machine.disk.names.files())) {
    if (!path.endsWith(".log") || /__cluster_metadata|-delete/.test(path)) continue;
    const bytes = file.current.view();
    for (let at = 0; at + batchHeaderBytes <= bytes.length; at++) {
      const end = at + batch.byteLength(bytes, at);
      if (batch.magic(bytes, at) !== 2 || end < at + batchHeaderBytes || end > bytes.length) continue;
      if (codecs.crc32c(bytes.subarray(at + crcCoversFrom, end)) !== batch.crc(bytes, at)) continue;
      for (const { offset, value } of readRecords(bytes, at, codecs))
        found.add(`${offset} ${Buffer.from(value!)}`);
      at = end - 1;
    }
  }
  return found;
}
