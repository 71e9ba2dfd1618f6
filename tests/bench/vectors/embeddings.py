"""`python -m bench.vectors.embeddings`: makes real embeddings, once, in the cache outside the checkout.

The texts are the definitions of WordNet 3.0 (Princeton University, WordNet licence), from Debian's `wordnet-base`. They keep
WordNet's order, which is by topic. The model is all-MiniLM-L6-v2 of Sentence Transformers (Apache 2.0), in Xenova's quantised copy.
"""

import itertools
import pathlib
import sys

import numpy

from harness import cache_dir

from ..servers import Failed

WORDNET = pathlib.Path("/usr/share/wordnet")
MODEL = "Xenova/all-MiniLM-L6-v2"
DIMENSIONS = 384
BATCH_TEXTS = 64


def path() -> pathlib.Path:
    """The file with one embedding in each row. The first call makes it."""
    file = cache_dir("embeddings") / "wordnet-minilm.npy"
    if not file.exists():
        texts = definitions()
        print(f"Embedding {len(texts):,} texts. This takes some minutes, once.", file=sys.stderr)
        unfinished = file.with_suffix(".unfinished.npy")
        numpy.save(unfinished, embed(texts))
        unfinished.rename(file)
    return file


def definitions() -> list[str]:
    """Each once, without the examples that follow it."""
    files = [WORDNET / f"data.{kind}" for kind in ("noun", "verb", "adj", "adv")]
    if not all(file.exists() for file in files):
        raise Failed("the embeddings need WordNet: install Debian's wordnet-base, or name other embeddings with --data")
    glosses = (line.partition(" | ")[2] for file in files for line in file.read_text().splitlines())
    return list(dict.fromkeys(filter(None, (gloss.partition('; "')[0].strip().lower() for gloss in glosses))))


def embed(texts: list[str]) -> numpy.ndarray:
    """The mean over each text's tokens, with the length 1. The texts of a batch are equally long, so none needs padding."""
    import onnxruntime
    from huggingface_hub import hf_hub_download
    from tokenizers import Tokenizer

    tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json")).compile()
    settings = onnxruntime.SessionOptions()
    settings.add_session_config_entry("session.intra_op.allow_spinning", "0")
    model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"), settings, providers=["CPUExecutionProvider"])
    tokens = [tokenizer.encode(text, padding=None).ids for text in texts]
    embeddings = numpy.empty((len(texts), DIMENSIONS), numpy.float32)
    by_length = sorted(range(len(texts)), key=lambda row: len(tokens[row]))
    for _, group in itertools.groupby(by_length, key=lambda row: len(tokens[row])):
        while rows := list(itertools.islice(group, BATCH_TEXTS)):
            ids = numpy.array([tokens[row] for row in rows], numpy.int64)
            states = model.run(None, {"input_ids": ids, "attention_mask": numpy.ones_like(ids), "token_type_ids": numpy.zeros_like(ids)})[0]
            embeddings[rows] = states.mean(axis=1)
    return embeddings / numpy.linalg.norm(embeddings, axis=1, keepdims=True)


if __name__ == "__main__":
    try:
        print(path())
    except Failed as error:
        sys.exit(f"FAILED: {error}")
