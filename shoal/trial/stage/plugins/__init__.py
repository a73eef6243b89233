"""The plugins that run inside the user's tests, and Shoal's link to them."""
