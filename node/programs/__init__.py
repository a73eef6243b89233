"""The programs that run as stubs in containers, and the catalogue of images that start them."""
