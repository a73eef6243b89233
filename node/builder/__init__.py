"""Makes new images: `docker build`, `commit` and `import`.

    text --dockerfile.py--> instructions --stages.py--> stages --build.py--> an image for each step
                                 words.py: quotes and variables        |-- settings.py: ENV, CMD, EXPOSE ...
                                                                       |-- copying.py:  COPY and ADD
                                                                       '-- running.py:  RUN

Source: the Dockerfile reference (docs.docker.com/reference/dockerfile). Instructions mean what they mean to
BuildKit. The output is that of the classic builder, whose API this is.
"""
