"""Makes new images: `docker build`, `commit` and `import`.

Shoal reads Dockerfiles and talks to registries itself. The parsers on PyPI cannot report the column of an
error. buildah and BuildKit bring a store and a network of their own, to which no fault applies, and skopeo
would be one more program to install.

Each row below shows a module and its job:

    dockerfile.py   parses a Dockerfile into instructions
    words.py        expands variables and removes quotes
    stages.py       groups the instructions into build stages
    build.py        runs the stages, and makes an image for each step
    settings.py     implements ENV, CMD, EXPOSE and similar instructions
    copying.py      implements COPY and ADD
    running.py      implements RUN

Source: the Dockerfile reference (docs.docker.com/reference/dockerfile). Instructions have BuildKit's
semantics. The API and the output are those of the classic builder.
"""
