"""The requests and rules of the random runs. The list of a post's node says what happened before it."""

import random

from shoal.judge import Outcome, Undecided


def post_or_read(rng, history):
    return {"type": "post", "text": f"p{len(history)}"} if rng.random() < 0.6 else {"type": "read"}


def last_read(history):
    return [{"type": "read"}]


def last_read_and_compare(history):
    texts = list(posts_of(history))
    rng = random.Random(len(history))
    starts = [rng.randrange(len(texts) - 1) for _ in range(30 * (len(texts) > 1))]
    pairs = [rng.sample(texts[start : start + 12], 2) for start in starts]
    return [{"type": "read"}, *({"type": "compare", "a": a, "b": b} for a, b in pairs)]


def answered(history, function):
    return [one for one in history if one.function == function and one.outcome is Outcome.OK]


def posts_of(history):
    return {one.argument["text"]: one for one in answered(history, "post")}


def last_reads(history):
    """Return the last read of each node, after a check that its list has only grown."""
    last, sent = {}, {one.argument["text"] for one in history if one.function == "post"}
    for read in answered(history, "read"):
        texts, at = read.result.get("texts"), f"at {read.end:.2f} s, {read.server}"
        is_known = isinstance(texts, list) and all(isinstance(text, str) and text in sent for text in texts)
        assert is_known, (f"{at} shows {texts}, which is no list of posts", read)
        assert len(set(texts)) == len(texts), (f"{at} shows a post twice: {texts}", read)
        if earlier := last.get(read.server):
            old = earlier.result["texts"]
            assert texts[: len(old)] == old, (
                f"{at} shows {texts}, which does not begin with its earlier {old}",
                earlier,
                read,
            )
        for text, post in posts_of(history).items():
            is_own = post.server == read.server and post.end < read.begin
            assert text in texts or not is_own, (f"{at} does not show its own post {text}", post, read)
        last[read.server] = read
    if not last or not posts_of(history):
        raise Undecided("no post or no read has succeeded")
    return last


def pasts(history):
    """Return for each post those that happened before it."""
    lists = {node: read.result["texts"] for node, read in last_reads(history).items()}
    posts = {text: lists.get(post.server, []) for text, post in posts_of(history).items()}
    return {text: texts[: texts.index(text)] for text, texts in posts.items() if text in texts}


def everywhere(history):
    for node, read in last_reads(history).items():
        for text, post in posts_of(history).items():
            assert text in read.result["texts"], (
                f"{node} never shows {text}, which {post.server} took at {post.end:.2f} s",
                post,
                read,
            )


def causal(history):
    everywhere(history)
    posts, before = posts_of(history), pasts(history)
    for read in answered(history, "read"):
        seen = set()
        for text in read.result["texts"]:
            if missing := [earlier for earlier in before.get(text, ()) if earlier not in seen]:
                post = posts[text]
                said = f"at {read.end:.2f} s, {read.server} shows {text} without {missing[0]} before it"
                raise AssertionError(
                    (f"{said}, but {post.server} showed {missing[0]} when it took {text}", post, read)
                )
            seen.add(text)


def compares(history):
    everywhere(history)
    before = pasts(history)
    for one in answered(history, "compare"):
        a, b = one.argument["a"], one.argument["b"]
        right = "before" if a in before[b] else "after" if b in before[a] else "concurrent"
        said = f"{one.server} compares {a} with {b} as {one.result.get('order')!r}"
        assert one.result.get("order") == right, (f"{said}, but the lists of their nodes say {right!r}", one)
