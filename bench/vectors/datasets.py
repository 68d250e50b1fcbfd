"""The vectors of the benchmark: 384 dimensions, of length 1, in a random order."""

import gzip
import os
import re
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

Matrix = Any

DIMENSIONS = 384
CLUSTERS = 200
MODEL = "Xenova/all-MiniLM-L6-v2"
WORDNET = Path("/usr/share/wordnet")
BATCH_TEXTS = 32


def normalized(vectors: Matrix) -> Matrix:
    return (vectors / np.linalg.norm(vectors, axis=1, keepdims=True)).astype(np.float32)


def clustered(count: int) -> Matrix:
    """Gaussian clusters, each as wide as its centre is far from the origin."""
    random = np.random.default_rng(1)
    centres = random.standard_normal((CLUSTERS, DIMENSIONS), np.float32)
    noise = random.standard_normal((count, DIMENSIONS), np.float32)
    return normalized(centres[random.integers(CLUSTERS, size=count)] + noise)


def wordnet_texts() -> list[str]:
    """The synonyms, definitions and examples of Princeton University's WordNet."""
    texts = set()
    for path in WORDNET.glob("data.*"):
        for line in path.read_text().splitlines():
            head, _, gloss = line.partition(" | ")
            if gloss:
                fields = head.split()
                texts.add(", ".join(fields[4 : 4 + 2 * int(fields[3], 16) : 2]).replace("_", " ").lower())
                texts.update(part.strip(' "').lower() for part in gloss.split(";"))
    return sorted(texts - {""})


def prose_texts() -> list[str]:
    """Sentences of the Free On-line Dictionary of Computing, the Jargon File and the fortune files, as Debian has them."""
    # Unpacked and not installed, since the dictionaries would bring a server along.
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["apt-get", "download", "-qq", "dict-foldoc", "dict-jargon", "fortunes", "fortunes-min"], cwd=folder, check=True)
        for package in Path(folder).glob("*.deb"):
            subprocess.run(["dpkg-deb", "--extract", package, folder], check=True)
        sources = [gzip.decompress(path.read_bytes()) for path in Path(folder).rglob("*.dict.dz")]
        sources += [path.read_bytes() for path in Path(folder).rglob("*.u8")]
    parts = (part for source in sources for part in re.split(r"[.?!;]\s|\n[\s%]*\n", source.decode(errors="replace")))
    words = (re.findall(r"[a-z']+", part.lower()) for part in parts)
    return sorted({" ".join(own[:20]) for own in words if len(own) >= 4})


def embeddings(count: int) -> Matrix:
    """The data that the benchmark is judged on."""
    return embedded("embeddings", wordnet_texts, count)


def prose(count: int) -> Matrix:
    """The data that the default effort is chosen on."""
    return embedded("prose", prose_texts, count)


def embedded(name: str, read: Callable[[], list[str]], count: int) -> Matrix:
    """Texts by a small sentence model. They take minutes to compute, so they are kept."""
    kept = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "sharddb", f"{name}-{count}.npy")
    if kept.exists():
        return np.load(kept)
    tokenizer, texts = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json")), read()
    one_thread = onnxruntime.SessionOptions()
    one_thread.intra_op_num_threads = 1
    model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"), one_thread)
    chosen = np.random.default_rng(1).choice(len(texts), count, replace=False)
    # Token 0 is padding. Texts of one length need none.
    tokens = [[token for token in tokenizer.encode(texts[at]).ids if token] for at in chosen]
    lengths, vectors = np.array([len(own) for own in tokens]), np.empty((count, DIMENSIONS), np.float32)
    for length in np.unique(lengths):
        alike = np.flatnonzero(lengths == length)
        for batch in np.array_split(alike, len(alike) // BATCH_TEXTS + 1):
            ids = np.array([tokens[at] for at in batch], np.int64)
            inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
            vectors[batch] = normalized(model.run(None, inputs)[0].mean(axis=1))
    np.save(kept, vectors)
    return vectors
